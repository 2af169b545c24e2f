package flags

import (
	"math"
	"strconv"

	"github.com/google/uuid"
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
