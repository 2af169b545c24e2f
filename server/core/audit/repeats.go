package audit

import "time"

// repeats keeps floods out of the log. Within a minute, only the first of several equal records is written,
// and the others are counted. An actor with many different records gets a summary by action instead.
type repeats struct {
	seen    map[identity]*repeat
	details map[string]int // by actor: records with details in this minute
}

// Limits within a minute.
const (
	window          = time.Minute
	maxDetails      = 300 // of one actor
	maxOfUnknown    = 20  // of everybody without a valid key
	maxIdentities   = 10_000
	unknownActorKey = ""
)

// identity is what makes two records equal.
type identity struct {
	action, object, user, address, code string
	actor                               Actor
	outcome                             Outcome
}

type repeat struct {
	record Record // the first one, or that of the summary
	more   int    // that were not written
	since  Time
	last   Time
}

func identityOf(r *Record) identity {
	return identity{r.Action, r.Object, r.userID + r.User, r.Address, r.Error, r.Actor, r.Outcome}
}

// admit reports whether to write a record. Otherwise it was counted.
func (s *repeats) admit(r *Record, full bool) bool {
	if s.seen == nil {
		s.seen, s.details = map[identity]*repeat{}, map[string]int{}
	}
	if known := s.seen[identityOf(r)]; known != nil {
		known.count(r)
		return false
	}
	source, limit := r.Actor.Kind+r.Actor.ID, maxDetails
	if r.Actor.Kind == Unknown {
		source, limit = unknownActorKey, maxOfUnknown
	}
	if !full && s.details[source] < limit && len(s.seen) < maxIdentities {
		s.details[source]++
		s.seen[identityOf(r)] = &repeat{record: *r}
		return true
	}
	summary := *r
	summary.Object, summary.Title, summary.User, summary.userID, summary.Changes = "", "", "", "", nil
	if r.Actor.Kind == Unknown {
		summary.Address = ""
	}
	if len(s.seen) >= maxIdentities {
		summary.Actor, summary.Address = Actor{Kind: r.Actor.Kind}, ""
	}
	// The empty object keeps it apart from records that have none.
	id := identityOf(&summary)
	id.object = "\x00"
	known := s.seen[id]
	if known == nil {
		known = &repeat{record: summary}
		s.seen[id] = known
	}
	known.count(r)
	return false
}

func (p *repeat) count(r *Record) {
	if p.more == 0 {
		p.since = r.Time
	}
	p.more++
	p.last = r.Time
}

// end starts the next minute. It returns a record for each kind that was counted.
func (s *repeats) end() (counted []Record) {
	for _, known := range s.seen {
		if known.more == 0 {
			continue
		}
		r := known.record
		r.Time, r.Count = known.last, known.more
		if known.more > 1 {
			r.Since = &known.since
		}
		counted = append(counted, r)
	}
	s.seen = nil
	return counted
}
