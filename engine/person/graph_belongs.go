package person

// Prefixes of the keys of persons outside of the store. A userId and an anonymousId can have the same string, and are two persons then.
const (
	UserPrefix       = "u:"
	DevicePrefix     = "a:" // stands for the user of the device, if it has one
	AnonymisedPrefix = "x:"
)

// BelongsTo returns the key of the person of a row, or nil if the ids of the row tell it: its userId, else its anonymousId.
// They do unless somebody was anonymised, unlinked or crowded. The arguments are as the row was written. The caller holds the lock.
func (x *Graph) BelongsTo(person, userRef, anonRef uint32) []byte {
	current := x.Current(person)
	if x.nameless.Contains(current) {
		return []byte(AnonymisedPrefix + anonymisedName(current))
	}
	if x.moved.IsEmpty() && len(x.crowded) == 0 {
		return nil
	}
	user, _ := x.User(person, userRef)
	hasUser := x.UserID(person, userRef) != nil
	if hasUser && x.canon[x.userPerson[user]] == current {
		return nil
	}
	device := x.AnonymousID(person, anonRef)
	anon, _ := x.Anon(person, anonRef)
	isOfDevice := device != nil && x.canon[x.anonPerson[anon]] == current
	switch {
	case isOfDevice && !hasUser:
		return nil
	case isOfDevice: // stays true if the device is linked later
		return append([]byte(DevicePrefix), device...)
	case x.personUser[current] != 0:
		return []byte(UserPrefix + x.Name(current))
	}
	return []byte(DevicePrefix + x.Name(current))
}
