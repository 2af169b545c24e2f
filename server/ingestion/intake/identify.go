package intake

import (
	"errors"
	"fmt"
	"slices"

	"github.com/go-json-experiment/json/jsontext"
	"github.com/valyala/fasthttp"

	"spoor/engine"
	"spoor/engine/event"
	"spoor/engine/person"
	"spoor/server/analytics/persons"
	"spoor/server/core/api"
	"spoor/server/core/httpd"
	"spoor/server/ingestion/ingest"
)

// postIdentify links an anonymousId to a user and sets traits of the person.
func (in *Intake) postIdentify(ctx *fasthttp.RequestCtx, to httpd.Target) error {
	return in.identify(ctx, to, func(data []byte, received int64) (call person.IdentifyCall, err error) {
		decoder := event.NewDecoder(in.env.HTTP.Limits)
		decoder.Verify(in.Verifier(ctx))
		read, rej := ingest.ReadIdentify(decoder, data, received, in.Governance.GovernIdentify)
		if rej != nil {
			return call, rej
		}
		if len(read.Withheld) > 0 {
			in.Governance.CountIdentify(0, 1)
		}
		return read.IdentifyCall, nil
	})
}

// postAlias links an earlier anonymousId of a person to a user.
func (in *Intake) postAlias(ctx *fasthttp.RequestCtx, to httpd.Target) error {
	return in.identify(ctx, to, func(data []byte, received int64) (none person.IdentifyCall, err error) {
		var call struct {
			UserID     string         `json:"userId"`
			PreviousID string         `json:"previousId"`
			Context    jsontext.Value `json:"context"`
		}
		if err := api.ReadJSON(data, &call); err != nil {
			return none, err
		}
		if verify := in.Verifier(ctx); verify != nil {
			userID, ok := verify([]byte(call.UserID))
			if !ok {
				return none, ErrUnverified
			}
			call.UserID = string(userID)
		}
		if err := in.CheckPersonID("userId", call.UserID); err != nil {
			return none, err
		}
		if err := in.CheckPersonID("previousId", call.PreviousID); err != nil {
			return none, err
		}
		link := event.Identify{UserID: []byte(call.UserID), AnonymousID: []byte(call.PreviousID), Context: call.Context}
		if _, rej := in.Governance.GovernIdentify(&link); rej != nil {
			return none, rej
		}
		return person.IdentifyCall{UserID: link.UserID, AnonymousID: link.AnonymousID, Time: received}, nil
	})
}

// ErrUnverified is the response to a userId without the signature that the key requires.
var ErrUnverified = api.Fail(fasthttp.StatusBadRequest, event.CodeUnverified, event.UnverifiedHelp)

// CheckPersonID refuses an ID that cannot name a person. field is where the client has sent it.
func (in *Intake) CheckPersonID(field, id string) error {
	limit := in.env.HTTP.Limits.PersonIDBytes
	switch {
	case id == "":
		return api.Fail(fasthttp.StatusBadRequest, event.CodeMissingPerson,
			"%s is missing or empty; alias needs userId and previousId", field)
	case len(id) > limit:
		return api.Fail(fasthttp.StatusBadRequest, event.CodeBadPerson, "%s has %d bytes, the limit is %d", field, len(id),
			limit)
	case in.env.HTTP.Limits.Placeholders.Contains([]byte(id)):
		return api.Fail(fasthttp.StatusBadRequest, event.CodeBadPerson,
			"%s %q is a placeholder that identifies nobody", field, api.Quoted(id))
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
func (in *Intake) identify(ctx *fasthttp.RequestCtx, to httpd.Target,
	read func(data []byte, received int64) (person.IdentifyCall, error),
) error {
	b, err := in.env.HTTP.ReadBody(ctx, to.MaxBody)
	if err != nil {
		return err
	}
	defer b.Release()
	call, err := read(b.Data, in.env.Now().UnixMicro())
	var rej *event.Reject
	if errors.As(err, &rej) && rej.Code == event.CodeNoConsent { // not an error of the client
		in.Governance.CountIdentify(1, 0)
		return httpd.RespondJSON(ctx, identifyResponse{Warnings: []string{rej.Message}})
	}
	if err != nil {
		return err
	}
	call.Source = httpd.CallerOf(ctx).Source()
	results, index, err := in.commitCalls([]person.IdentifyCall{call}, in.Verifier(ctx))
	switch {
	case err != nil:
		return err
	case results[0].Refused == engine.ErasedPerson:
		return api.ErrErased
	case results[0].Refused == engine.PersonLimit:
		return api.ErrPersonLimit
	}
	linked, leftOut := results[0].Linked, results[0].LeftOut
	response := identifyResponse{Stored: len(call.Traits) > 0}
	if rej := in.Governance.TraitsOverQuota(call.Source, leftOut); rej != nil {
		response.Warnings = append(response.Warnings, rej.Message)
	}
	if httpd.CallerOf(ctx).AppendsOnly() || in.env.Store == nil { // a write key must not find out whose id this is, and a collector does not know
		response.Stored = true
		return httpd.RespondJSON(ctx, response)
	}
	httpd.SetIndex(ctx, index)
	anonymousID := string(call.AnonymousID)
	if call.UserID != nil && call.AnonymousID != nil {
		response.Linked = &linked
		p, _ := persons.Find(in.env.Store.DB, anonymousID)
		if p.UserID != nil && *p.UserID == anonymousID {
			response.Warnings = append(response.Warnings,
				fmt.Sprintf("%q is also a userId. Events with this userId stay with that user; two users are never merged", api.Quoted(anonymousID)))
		}
	}
	if !linked {
		response.Warnings = append(response.Warnings, in.whyNotLinked(string(call.UserID), anonymousID))
	}
	for _, trait := range leftOut {
		if trait.Limit != person.StoreLimit {
			continue
		}
		response.Warnings = append(response.Warnings,
			fmt.Sprintf("the trait %q was not stored. Limits: %d bytes per value, %d values and %d bytes of text per person, %d trait names in all",
				api.Quoted(trait.Name), person.MaxTraitValueBytes, person.MaxTraitsPerPerson, person.MaxTraitBytesPerPerson,
				person.MaxTraitPathsOfAll))
	}
	return httpd.RespondJSON(ctx, response)
}

// whyNotLinked returns the warning for a call whose ids were not linked.
func (in *Intake) whyNotLinked(userID, anonymousID string) string {
	isUser := func(shared person.SharedUser) bool { return shared.UserID == userID }
	if slices.ContainsFunc(in.Governance.SharedUsers(), isUser) {
		return fmt.Sprintf("%q has more than %d devices and links no more. If it identifies nobody, run spoor person unlink; "+
			"if it is a shared account, add it to sharedAccounts in the policy", api.Quoted(userID), person.MaxPlausibleDevices)
	}
	if p, _ := persons.Find(in.env.Store.DB, anonymousID); p.UserID == nil {
		return fmt.Sprintf("%q was separated from its devices and links nothing. To undo this, run spoor erase allow",
			api.Quoted(userID))
	}
	return fmt.Sprintf("%q already belongs to another user; the first link stays", api.Quoted(anonymousID))
}
