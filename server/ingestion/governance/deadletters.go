package governance

import (
	"context"
	"net/http"
	"time"

	"github.com/go-json-experiment/json/jsontext"

	"spoor/engine"
	"spoor/engine/deadletter"
	"spoor/engine/value"
	"spoor/server/core/api"
)

// DeadLetterBounds returns the limits for dead letters from the current policy.
func (p *Pipeline) DeadLetterBounds(now time.Time) deadletter.Bounds {
	l := p.current().policy.DeadLetters
	b := deadletter.Bounds{Bytes: p.deadLetterBytes(l), Oldest: now.AddDate(0, 0, -l.MaxDays).UnixMicro(), Fair: true}
	b.Fair = p.store != nil && p.store.Supports(engine.DeadLettersEntry(b, nil))
	return b
}

// expireEvery is how often expired dead letters are deleted.
const expireEvery = time.Minute

// expireDeadLetters deletes expired dead letters. New dead letters also expire old ones; this is for a store that receives none.
func (p *Pipeline) expireDeadLetters(ctx context.Context, now time.Time) error {
	bounds := p.DeadLetterBounds(now)
	if n, bytes, oldest := p.store.DB.DeadLetters().Len(); n == 0 || oldest >= bounds.Oldest && bytes <= bounds.Bytes {
		return nil
	}
	_, _, err := p.removeDeadLetters(ctx, bounds, nil)
	return err
}

// removeDeadLetters deletes dead letters by ID, and those beyond the bounds.
func (p *Pipeline) removeDeadLetters(ctx context.Context, bounds deadletter.Bounds,
	ids []string,
) (removed int, index uint64, err error) {
	result, index, err := p.store.Propose(ctx, engine.RemoveDeadLettersEntry(bounds, ids))
	return result.DeadLetters, index, err
}

// deadLetterEntry is a dead letter in a response.
type deadLetterEntry struct {
	ID       string         `json:"eventId"`
	Name     string         `json:"eventName"`
	Source   string         `json:"source,omitempty"`
	Reason   string         `json:"reason"`
	Message  string         `json:"message"`
	Path     string         `json:"path,omitempty"`
	Version  int            `json:"version,omitzero"`
	Received time.Time      `json:"receivedAt"`
	Event    jsontext.Value `json:"event"`
}

func deadLetterFilter(c *api.Request) (f deadletter.Filter, err error) {
	f = deadletter.Filter{Name: c.Arg("event"), Reason: c.Arg("reason"), Source: c.Arg("source"), Path: c.Arg("path")}
	for _, t := range []struct {
		name string
		into *int64
	}{{"from", &f.From}, {"to", &f.To}} {
		text := c.Arg(t.name)
		if text == "" {
			continue
		}
		at, ok := value.ParseUTC(text)
		if !ok {
			return f, api.Fail(http.StatusBadRequest, "bad_time",
				"invalid %s %q; use a date like 2026-05-01, or an RFC 3339 time", t.name, api.Quoted(text))
		}
		*t.into = at.UnixMicro()
	}
	return f, nil
}

const (
	listedDeadLetters    = 100 // default of the parameter limit
	maxListedDeadLetters = 1000
	maxListBytes         = 8 << 20 // total size of dead letters in a response
)

// ListDeadLetters returns dead letters, oldest first. Parameters: event, reason, source, path, from, to
// (time of receipt), limit, and after, the eventId of the last one received.
func (p *Pipeline) ListDeadLetters(c *api.Request) (any, error) {
	f, err := deadLetterFilter(c)
	if err != nil {
		return nil, err
	}
	limit, err := api.ReadCount("limit", c.Arg("limit"), listedDeadLetters, maxListedDeadLetters, "bad_limit")
	if err != nil {
		return nil, err
	}
	list, more, err := p.store.DB.DeadLetters().List(f, c.Arg("after"), limit, maxListBytes)
	if err != nil {
		return nil, err
	}
	out := make([]deadLetterEntry, 0, len(list))
	for _, l := range list {
		out = append(out, deadLetterEntry{
			l.ID, l.Name, l.Source, l.Reason, l.Message, l.Path, l.Version,
			time.UnixMicro(l.Received).UTC(), l.Event,
		})
	}
	answer := map[string]any{"letters": out}
	if more {
		answer["next"] = out[len(out)-1].ID
	}
	return answer, nil
}

// CountDeadLetters counts dead letters by event name and reason.
func (p *Pipeline) CountDeadLetters(c *api.Request) (any, error) {
	f, err := deadLetterFilter(c)
	if err != nil {
		return nil, err
	}
	counts := p.store.DB.DeadLetters().Counts(f)
	total := 0
	for _, x := range counts {
		total += x.DeadLetters
	}
	if counts = counts[:min(len(counts), maxListedDeadLetters)]; counts == nil {
		counts = []deadletter.Count{}
	}
	_, bytes, _ := p.store.DB.DeadLetters().Len()
	return map[string]any{"letters": total, "bytes": bytes, "counts": counts}, nil
}

// removeTimeout limits the deletion of dead letters.
const removeTimeout = 10 * time.Second

// removedAtOnce is the maximum number of ids in a log entry, each of at most 256 bytes.
const removedAtOnce = 1000

// PurgeDeadLetters deletes matching dead letters.
func (p *Pipeline) PurgeDeadLetters(c *api.Request) (any, error) {
	f, err := deadLetterFilter(c)
	if err != nil {
		return nil, err
	}
	purged := 0
	for {
		ids, more := p.store.DB.DeadLetters().IDs(f, "", removedAtOnce)
		if len(ids) == 0 {
			break
		}
		n, err := p.remove(c, ids)
		if err != nil {
			return nil, err
		}
		if purged += n; !more {
			break
		}
	}
	return map[string]int{"purged": purged}, nil
}

func (p *Pipeline) remove(c *api.Request, ids []string) (n int, err error) {
	// Each entry has its own timeout, because there can be many.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(c.Context), removeTimeout)
	defer cancel()
	n, c.Index, err = p.removeDeadLetters(ctx, p.DeadLetterBounds(c.Now), ids)
	return n, err
}

// Resend processes events of a source again. refused marks the events that were rejected, by index.
type Resend func(lines []byte, source string) (refused map[int]bool, duplicates, dropped int, err error)

// replayBytes is the maximum size of a batch that is processed again, unless it is a single event.
const replayBytes = 1 << 20

// ReplayDeadLetters processes matching dead letters with the current rules. Accepted events are stored
// and leave the queue; others remain. Events keep their eventId, so an interrupted call can be
// repeated.
func (p *Pipeline) ReplayDeadLetters(c *api.Request, send Resend) (any, error) {
	f, err := deadLetterFilter(c)
	if err != nil {
		return nil, err
	}
	// Ignore dead letters that arrive meanwhile.
	if now := c.Now.UnixMicro() + 1; f.To == 0 || f.To > now {
		f.To = now
	}
	answer := struct {
		Replayed   int `json:"replayed"`
		Duplicates int `json:"duplicates"`
		Dropped    int `json:"dropped"` // for lack of consent
		Refused    int `json:"refused"` // they remain
	}{}
	after := ""
	for {
		list, _, err := p.store.DB.DeadLetters().List(f, after, removedAtOnce, replayBytes)
		if err != nil {
			return nil, err
		}
		if len(list) == 0 {
			return answer, nil
		}
		// A batch has a single source.
		n := 0
		var body []byte
		for n < len(list) && list[n].Source == list[0].Source {
			body = append(append(body, list[n].Event...), '\n')
			n++
		}
		list = list[:n]
		refused, duplicates, dropped, err := send(body, list[0].Source)
		if err != nil {
			return nil, err
		}
		var taken []string
		for i, l := range list {
			if refused[i] {
				after = l.ID // keep it and continue after it
			} else {
				taken = append(taken, l.ID)
			}
		}
		answer.Refused += len(refused)
		answer.Duplicates += duplicates
		answer.Replayed += len(taken) - duplicates - dropped
		answer.Dropped += dropped
		if len(taken) > 0 {
			if _, err := p.remove(c, taken); err != nil {
				return nil, err
			}
		}
	}
}
