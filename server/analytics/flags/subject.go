package flags

import (
	"cmp"
	"math"
	"strconv"

	"github.com/google/uuid"

	"spoor/engine/event"
	"spoor/server/core/auth"
)

// Identify returns who an app means by a targeting key, which is a userId or an anonymousId. The attributes userId and anonymousId
// say it precisely. Otherwise what is known about the ID decides, and a new ID is an anonymousId if it is a UUID, since
// that is what SDKs generate for visitors.
func (f *Flags) Identify(key string, attributes map[string]any) (userID, anonymousID string) {
	userID, anonymousID = idOf(attributes["userId"]), idOf(attributes["anonymousId"])
	if key == "" || key == userID || key == anonymousID {
		return userID, anonymousID
	}
	if userID == "" && anonymousID != "" {
		return key, anonymousID
	}
	if userID != "" {
		return userID, anonymousID
	}
	asUser, asAnonymous := f.persons.KnowsID(key)
	switch {
	case asUser && asAnonymous: // it was a visitor's before it was a user's; both are the same person
		return key, key
	case asUser || !asAnonymous && !isUUID(key):
		return key, ""
	}
	return "", key
}

// verify is Identify for a key that verifies identities. It sets the IDs, and reports false for a userId without a valid signature.
// A targeting key without any is an anonymousId, whatever is stored: the response must not tell whether a user exists.
func (s *Subject) verify(key string, verify event.Verifier) bool {
	s.IsVerified = true
	signed := idOf(s.Attributes["userId"])
	if _, _, isSigned := auth.SplitSigned([]byte(key)); isSigned {
		signed, key = cmp.Or(signed, key), ""
	}
	s.AnonymousID = cmp.Or(idOf(s.Attributes["anonymousId"]), key)
	if signed == "" {
		return true
	}
	userID, ok := verify([]byte(signed))
	s.UserID = string(userID)
	if s.AnonymousID == signed {
		s.AnonymousID = ""
	}
	for name, value := range s.Attributes { // such as distinct_id
		if value == any(signed) {
			s.Attributes[name] = s.UserID
		}
	}
	return ok
}

// idOf returns an attribute as an ID. Apps send the keys of their databases as numbers. One that is too long for a float64
// could be somebody else's, so it is none.
func idOf(attribute any) string {
	if number, ok := attribute.(float64); ok && math.Abs(number) < 1<<53 {
		return strconv.FormatFloat(number, 'f', -1, 64)
	}
	id, _ := attribute.(string)
	return id
}

func isUUID(text string) bool {
	const plainLength = 36 // Parse accepts other forms, too
	return len(text) == plainLength && uuid.Validate(text) == nil
}
