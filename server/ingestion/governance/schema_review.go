package governance

import (
	"cmp"
	"slices"
	"time"

	"github.com/go-json-experiment/json"

	"spoor/engine/event"
	"spoor/engine/schema"
	"spoor/server/core/api"
	"spoor/server/delivery/export"
)

const (
	reviewedDays = 7
	maxReviewed  = 100_000 // events
	maxReasons   = 5
)

// schemaReview says what a schema would have rejected, had it been enforced for the last days.
type schemaReview struct {
	Days     int `json:"days"`
	Events   int `json:"events"`
	Rejected int `json:"rejected"`
	Persons  int `json:"people"` // whose events would have been rejected, by the id that was sent
	// Reasons are the most frequent violations.
	Reasons []reviewReason `json:"reasons"`
}

type reviewReason struct {
	Message string `json:"message"`
	Events  int    `json:"events"`
	Example string `json:"example"` // the eventId of such an event
}

// reviewSchema checks the stored events of the last days against the latest version of a schema. It returns nil
// unless the schema is enforced.
func (p *Pipeline) reviewSchema(c *api.Request, r *schema.Record) (*schemaReview, error) {
	if r.Mode != schema.Enforce {
		return nil, nil
	}
	s, err := schema.Compile(c.Name, r.Last().Version, r.Last().Schema)
	if err != nil {
		return nil, err
	}
	k := &checking{schema: s}

	out := &schemaReview{Days: reviewedDays}
	persons := map[string]bool{}
	reasons := map[string]*reviewReason{}
	from := c.Now.UTC().AddDate(0, 0, -reviewedDays).Format(time.RFC3339)
	spec := export.Spec{Events: []string{c.Name}, Limit: maxReviewed, From: from}
	out.Events, err = p.governStored(c, spec, k, func(line []byte) error {
		if len(k.checker.Violations) == 0 {
			return nil
		}
		out.Rejected++
		var sent struct {
			EventID     string `json:"eventId"`
			UserID      string `json:"userId"`
			AnonymousID string `json:"anonymousId"`
		}
		if err := json.Unmarshal(line, &sent); err != nil {
			return err
		}
		persons[cmp.Or(sent.UserID, sent.AnonymousID)] = true
		message := s.Explain(k.checker.Violations[0])
		if reasons[message] == nil {
			reasons[message] = &reviewReason{Message: message, Example: sent.EventID}
		}
		reasons[message].Events++
		return nil
	})
	out.Persons = len(persons)
	out.Reasons = []reviewReason{}
	for _, reason := range reasons {
		out.Reasons = append(out.Reasons, *reason)
	}
	slices.SortFunc(out.Reasons, func(a, b reviewReason) int {
		return cmp.Or(cmp.Compare(b.Events, a.Events), cmp.Compare(a.Message, b.Message))
	})
	out.Reasons = out.Reasons[:min(len(out.Reasons), maxReasons)]
	return out, err
}

// governStored shows stored events to a governor, calls then after each, and returns their number.
func (p *Pipeline) governStored(c *api.Request, spec export.Spec, governor event.Governor, then func(line []byte) error) (events int, err error) {
	d := event.NewDecoder(c.Limits)
	d.Govern(governor)
	err = p.exporter.Export(c.Reading, spec, func(line []byte) error {
		if d.Full() {
			d.Seal(0)
		}
		events++
		_, rejected := d.Add(line, "", func() [16]byte { return [16]byte{} })
		switch {
		case rejected == nil:
			return then(line)
		case rejected.Code == event.CodeMissingPerson: // its ids were deleted
			return nil
		}
		return rejected
	})
	return events, err
}
