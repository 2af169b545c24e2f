package server

import (
	"context"
	"errors"
	"fmt"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
	"github.com/valyala/fasthttp"

	"spoor/engine/event"
	"spoor/engine/person"
	"spoor/engine/query/parser"
	"spoor/server/ingestion/ingest"
)

// Persons links ids to persons and keeps their traits.
type Persons interface {
	// Identify commits one call. linked is false if the anonymousId belongs to another user.
	// leftOut names the traits that exceed the limits of a person or of the store.
	Identify(ctx context.Context, call *person.IdentifyCall) (linked bool, leftOut []string, index uint64, err error)
	// IdentifyAll commits calls as one log entry, at most person.MaxCalls. erased holds the positions
	// of calls that were ignored because the person was deleted.
	IdentifyAll(ctx context.Context, calls []person.IdentifyCall) (erased []int, index uint64, err error)
	// Person finds the person of a userId, or else of an anonymousId.
	Person(id string) (p Person, found bool)
	// SharedUsers returns userIds that link an implausible number of devices, most devices first.
	SharedUsers() []person.SharedUser
}

// Person is a person as the API shows it.
type Person struct {
	Name         string         `json:"person"` // the userId, or the first anonymousId
	UserID       *string        `json:"userId"`
	AnonymousIDs []string       `json:"anonymousIds"` // oldest link first, at most MaxListedIDs
	Traits       jsontext.Value `json:"traits"`
}

// MaxListedIDs is how many anonymousIds of a person are listed.
const MaxListedIDs = 1000

// maxSmallBody is the limit for bodies that hold a query, some names or one identify call, in bytes.
const maxSmallBody = ingest.MaxIdentifyBytes

// postIdentify links an anonymousId to a user and sets traits of the person.
func (s *Server) postIdentify(ctx *fasthttp.RequestCtx, to target) error {
	return s.identify(ctx, to, func(data []byte, received int64) (call person.IdentifyCall, err error) {
		read, rej := ingest.ReadIdentify(event.NewDecoder(s.opts.Limits), data, received,
			s.governance.GovernIdentify)
		if rej != nil {
			return call, rej
		}
		if len(read.Withheld) > 0 {
			s.governance.CountIdentify(0, 1)
		}
		return read.IdentifyCall, nil
	})
}

// postAlias links an earlier anonymousId of a person to a user.
func (s *Server) postAlias(ctx *fasthttp.RequestCtx, to target) error {
	return s.identify(ctx, to, func(data []byte, received int64) (none person.IdentifyCall, err error) {
		var call struct {
			UserID     string         `json:"userId"`
			PreviousID string         `json:"previousId"`
			Context    jsontext.Value `json:"context"`
		}
		if err := readJSON(data, &call); err != nil {
			return none, err
		}
		if err := s.checkAliasID("userId", call.UserID); err != nil {
			return none, err
		}
		if err := s.checkAliasID("previousId", call.PreviousID); err != nil {
			return none, err
		}
		link := event.Identify{UserID: []byte(call.UserID), AnonymousID: []byte(call.PreviousID), Context: call.Context}
		if _, rej := s.governance.GovernIdentify(&link); rej != nil {
			return none, rej
		}
		return person.IdentifyCall{UserID: link.UserID, AnonymousID: link.AnonymousID, Time: received}, nil
	})
}

func (s *Server) checkAliasID(field, id string) error {
	limit := s.opts.Limits.PersonIDBytes
	switch {
	case id == "":
		return fail(fasthttp.StatusBadRequest, event.CodeMissingPerson,
			"%s is missing or empty; alias needs userId and previousId", field)
	case len(id) > limit:
		return fail(fasthttp.StatusBadRequest, event.CodeBadPerson, "%s has %d bytes, the limit is %d", field, len(id),
			limit)
	case s.opts.Limits.Placeholders.Contains([]byte(id)):
		return fail(fasthttp.StatusBadRequest, event.CodeBadPerson,
			"%s %q is a placeholder that identifies nobody", field, quoted(id))
	}
	return nil
}

// identifyResponse is the response to a single identify or alias call.
type identifyResponse struct {
	Stored   bool     `json:"stored,omitzero"` // the call had traits
	Linked   *bool    `json:"linked,omitzero"` // the call had two ids
	Warnings []string `json:"warnings,omitempty"`
}

// identify commits the call that read finds in the body.
func (s *Server) identify(ctx *fasthttp.RequestCtx, to target,
	read func(data []byte, received int64) (person.IdentifyCall, error),
) error {
	b, err := s.readBody(ctx, to.MaxBody)
	if err != nil {
		return err
	}
	defer b.release()
	call, err := read(b.data, s.opts.Now().UnixMicro())
	var rej *event.Reject
	if errors.As(err, &rej) && rej.Code == event.CodeNoConsent { // not an error of the client
		s.governance.CountIdentify(1, 0)
		return respondJSON(ctx, identifyResponse{Warnings: []string{rej.Message}})
	}
	if err != nil {
		return err
	}
	wait, cancel := s.commitContext()
	defer cancel()
	linked, leftOut, index, err := s.back.Persons.Identify(wait, &call)
	if err != nil {
		return err
	}
	response := identifyResponse{Stored: len(call.Traits) > 0}
	if callerOf(ctx).appendsOnly() || s.elsewhere != nil { // a write key must not find out whose id this is, and a collector does not know
		response.Stored = true
		return respondJSON(ctx, response)
	}
	setIndex(ctx, index)
	anonymousID := string(call.AnonymousID)
	if call.UserID != nil && call.AnonymousID != nil {
		response.Linked = &linked
		p, _ := s.back.Persons.Person(anonymousID)
		if p.UserID != nil && len(p.AnonymousIDs) > person.MaxPlausibleDevices {
			response.Warnings = append(response.Warnings, fmt.Sprintf(
				"%q is linked to more than %d devices. If it doesn't identify a single person, separate them with spoor person unlink",
				quoted(*p.UserID), person.MaxPlausibleDevices))
		}
		if p.UserID != nil && *p.UserID == anonymousID {
			response.Warnings = append(response.Warnings,
				fmt.Sprintf("%q is also a userId. Events with this userId stay with that user; two users are never merged", quoted(anonymousID)))
		}
	}
	if !linked {
		response.Warnings = append(response.Warnings, s.whyNotLinked(string(call.UserID), anonymousID))
	}
	for _, name := range leftOut {
		response.Warnings = append(response.Warnings,
			fmt.Sprintf("the trait %q was not stored. Limits: %d bytes per value, %d values and %d bytes of text per person, %d trait names in all",
				quoted(name), person.MaxTraitValueBytes, person.MaxTraitsPerPerson, person.MaxTraitBytesPerPerson,
				person.MaxTraitPaths))
	}
	return respondJSON(ctx, response)
}

// whyNotLinked returns the warning for a call whose ids were not linked.
func (s *Server) whyNotLinked(userID, anonymousID string) string {
	if p, _ := s.back.Persons.Person(anonymousID); p.UserID == nil {
		return fmt.Sprintf("%q was separated from its devices and links nothing. To undo this, run spoor erase allow",
			quoted(userID))
	}
	return fmt.Sprintf("%q already belongs to another user; the first link stays", quoted(anonymousID))
}

func (s *Server) getUser(ctx *fasthttp.RequestCtx, to target) error {
	p, found := s.back.Persons.Person(to.param)
	if !found {
		return fail(fasthttp.StatusNotFound, "not_found", "no person has the ID %q", quoted(to.param))
	}
	return respondJSON(ctx, p)
}

// personKey returns the first ID of the person to whom an event belongs.
func (s *Server) personKey(userID, anonymousID []byte) []byte {
	if p, isKnown := s.back.Flags.FindPerson(string(userID), string(anonymousID), nil); isKnown {
		return []byte(p.FirstID)
	}
	if len(anonymousID) > 0 {
		return anonymousID
	}
	return userID
}

// postUsers runs a `users` query, and returns the profiles of the users instead of their names. The audit log has one record of it, and
// not one for each user.
func (s *Server) postUsers(ctx *fasthttp.RequestCtx, to target) error {
	text, opt, err := s.readQuery(ctx, to)
	if err != nil {
		return err
	}
	kind, err := s.back.QueryEditor.CheckQuery(text)
	if err != nil {
		return err
	}
	if kind != parser.KindUsers.String() {
		return fail(fasthttp.StatusBadRequest, "wrong_kind", "send a query such as `users of any`, not one of the kind %s", kind)
	}
	opt.Explain = false
	return s.withQuerySlot(ctx, func(work context.Context) error {
		result, err := s.back.Queries.Query(work, text, opt)
		if err != nil {
			return err
		}
		var found struct {
			Count int      `json:"count"`
			Users []string `json:"users"`
			Next  *string  `json:"next"`
		}
		if err := json.Unmarshal(result, &found, jsontext.AllowInvalidUTF8(true)); err != nil {
			return fmt.Errorf("read the users of a query: %w", err)
		}
		profiles := make([]Person, 0, len(found.Users))
		for _, name := range found.Users {
			if p, ok := s.back.Persons.Person(name); ok { // otherwise, the user was just deleted
				profiles = append(profiles, p)
			}
		}
		return respondJSON(ctx, struct {
			Count int      `json:"count"`
			Users []Person `json:"users"`
			Next  *string  `json:"next"`
		}{found.Count, profiles, found.Next})
	})
}
