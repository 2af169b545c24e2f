package erasure

import (
	"slices"
	"strings"

	"github.com/go-json-experiment/json"

	"spoor/engine/event"
	"spoor/segment/batch"
)

// deadLetter holds the fields of a dead letter that matter for deletions.
type deadLetter struct {
	UserID      string `json:"userId"`
	AnonymousID string `json:"anonymousId"`
	EventName   string `json:"eventName"`
	Timestamp   any    `json:"timestamp"`

	Properties map[string]any `json:"properties"`
	Context    map[string]any `json:"context"`
}

// IDs returns the userId and anonymousId of a dead letter's event, or nil.
func IDs(body []byte) (userID, anonymousID []byte) {
	var l deadLetter
	if json.Unmarshal(body, &l) != nil {
		return nil, nil
	}
	if l.UserID != "" {
		userID = []byte(l.UserID)
	}
	if l.AnonymousID != "" {
		anonymousID = []byte(l.AnonymousID)
	}
	return userID, anonymousID
}

// DeadLetters returns a function that reports whether a deletion includes a dead letter: for a person,
// by ids; for a field, if the event has it. For a deletion with a condition, matching name and time
// is sufficient, because a rejected event may lack the field in the condition. Unreadable dead
// letters are included.
func (r *Request) DeadLetters(userID []byte, anonymousIDs [][]byte) (taken func(body []byte) bool, err error) {
	switch r.Kind {
	case Person, History, Anonymise:
		user, anons := string(userID), make(map[string]bool, 1+len(anonymousIDs)) // a person can have very many
		for _, a := range anonymousIDs {
			anons[string(a)] = true
		}
		anons[r.User] = true
		return func(body []byte) bool {
			var l struct { // only decode what is needed
				UserID      string `json:"userId"`
				AnonymousID string `json:"anonymousId"`
			}
			switch {
			case json.Unmarshal(body, &l) != nil:
				return true
			case l.UserID != "":
				return l.UserID == user || l.UserID == r.User
			}
			return anons[l.AnonymousID]
		}, nil
	case Events, Field:
	default:
		return func([]byte) bool { return false }, nil
	}
	p, err := r.compile()
	if err != nil {
		return nil, err
	}
	return func(body []byte) bool {
		var l deadLetter
		switch {
		case json.Unmarshal(body, &l) != nil:
			return true
		case r.Events != nil && !slices.Contains(r.Events, l.EventName):
			return false
		case r.Kind == Field:
			return slices.ContainsFunc(p.paths, l.has)
		}
		str, _ := l.Timestamp.(string)
		t, ok := event.ParseTime([]byte(str))
		return !ok || t >= p.from && t < p.to
	}, nil
}

// has reports whether the event has a value at a column path or below it.
func (l *deadLetter) has(path string) bool {
	scope, rest, _ := strings.Cut(path, ".")
	at := l.Properties
	if scope == "context" {
		at = l.Context
	}
	keys := batch.SplitPath(rest)
	for i, k := range keys {
		v, ok := at[k]
		if !ok || i == len(keys)-1 {
			return ok
		}
		if at, ok = v.(map[string]any); !ok {
			return false
		}
	}
	return false
}
