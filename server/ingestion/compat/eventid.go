package compat

import "github.com/google/uuid"

// idSpace is the namespace of derived eventIds. It must not change.
var idSpace = uuid.MustParse("0c7ff5be-6cf0-4d0b-9e4d-6a1f0d8b6a57")

// minUniqueDigits is how many hexadecimal digits an id needs to count as random: as many as a UUID.
const minUniqueDigits = 32

// IsRandom reports whether an id contains a UUID or a similar random number, as SDKs create for
// devices and events. Nobody else uses such an id.
func IsRandom(id []byte) bool {
	digits := 0
	for _, c := range id {
		switch {
		case c >= '0' && c <= '9', c|0x20 >= 'a' && c|0x20 <= 'f':
			if digits++; digits == minUniqueDigits {
				return true
			}
		case c != '-':
			digits = 0
		}
	}
	return false
}

// eventID returns the eventId for a message. An id such as "17" or "order-17" is only unique within a
// vendor, and for some of them only for a device. So it counts together with the name of the event and
// its person.
func eventID(vendor string, h *Head) []byte {
	if len(h.ID) == 0 || IsRandom(h.ID) {
		return h.ID
	}
	return DeriveID(idSpace, []byte(vendor), h.Name, h.UserID, h.AnonymousID, h.ID)
}

// DeriveID returns a UUID that is the same for equal parts.
func DeriveID(space uuid.UUID, parts ...[]byte) []byte {
	var all []byte
	for _, part := range parts {
		all = append(Quote(all, part), ',')
	}
	return []byte(uuid.NewSHA1(space, all).String())
}
