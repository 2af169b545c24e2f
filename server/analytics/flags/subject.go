package flags

import "github.com/google/uuid"

// Identify returns who an app means by a targeting key, which is a userId or an anonymousId. The attributes userId and anonymousId
// say it precisely. Otherwise what is known about the ID decides, and a new ID is an anonymousId if it is a UUID, since
// that is what SDKs generate for visitors.
func (f *Flags) Identify(key string, attributes map[string]any) (userID, anonymousID string) {
	userID, _ = attributes["userId"].(string)
	anonymousID, _ = attributes["anonymousId"].(string)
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

func isUUID(text string) bool {
	const plainLength = 36 // Parse accepts other forms, too
	return len(text) == plainLength && uuid.Validate(text) == nil
}
