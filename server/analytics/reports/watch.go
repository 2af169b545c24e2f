package reports

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
	"github.com/google/uuid"

	"spoor/server/core/api"
	"spoor/server/delivery/notify"
)

// state is the document that says what was sent of a report.
type state struct {
	// Due is the latest time at which the report was due and that was dealt with.
	Due     time.Time  `json:"due,omitzero"`
	Pending []delivery `json:"pending,omitzero"`
	Sent    time.Time  `json:"sent,omitzero"` // when it last reached somebody
	// Failed are the recipients that did not get the latest report, each with the reason.
	Failed       map[string]string `json:"failed,omitzero"`
	Unsubscribed []string          `json:"unsubscribed,omitzero"` // in lower case
}

// delivery is a message to one recipient.
type delivery struct {
	ID      string `json:"id"` // the same for every attempt
	Email   string `json:"email,omitzero"`
	Channel string `json:"channel,omitzero"`
	// Begun is set while the message is on its way.
	Begun bool `json:"begun,omitzero"`
}

func (d *delivery) name() string {
	if d.Channel != "" {
		return d.Channel
	}
	return d.Email
}

// attempt is what the leader knows about sending a report. It is not in the log.
type attempt struct {
	first   time.Time
	running bool
	next    time.Time
	pause   time.Duration
	err     error // of the last attempt
}

const (
	tick          = 5 * time.Second
	firstPause    = 15 * time.Second
	maxPause      = 10 * time.Minute
	giveUp        = 12 * time.Hour // after the first attempt
	maxSending    = 2              // reports at once: their queries take time from those of people
	commitTimeout = 10 * time.Second
	queryTimeout  = 2 * time.Minute // of all queries of a report
)

// Watch sends the reports that are due until ctx ends.
func (r *Reports) Watch(ctx context.Context) {
	defer r.deliveries.Wait()
	api.Repeat(ctx, r.Log, tick, func() {
		if r.Leads() == nil {
			r.SendDue(ctx)
		}
	})
}

// SendDue begins to send the reports that are due.
func (r *Reports) SendDue(ctx context.Context) {
	hasCaughtUp := false
	for _, d := range r.store.Documents(ReportDocument) {
		report, err := read(d)
		if err != nil || !r.isDue(report) {
			continue
		}
		if !hasCaughtUp { // a new leader may not have applied what the last one has sent
			if err := r.catchUp(ctx); err != nil {
				r.Log.Warn("cannot send reports yet", "error", err)
				return
			}
			hasCaughtUp = true
			if !r.isDue(report) {
				continue
			}
		}
		if r.begin(report.Name) {
			r.deliveries.Go(func() { r.end(report.Name, r.deliver(ctx, report)) })
		}
	}
}

func (r *Reports) catchUp(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, commitTimeout)
	defer cancel()
	return r.CatchUp(ctx)
}

// isDue reports whether there is something to send.
func (r *Reports) isDue(report *Report) bool {
	s := r.state(report.Name)
	return len(s.Pending) > 0 || r.newlyDue(report, &s)
}

func (r *Reports) newlyDue(report *Report, s *state) bool {
	due := report.Schedule.latest(r.Now())
	return due.After(s.Due) && due.After(report.Since)
}

// begin reports whether a report can be sent now, and marks it as being sent.
func (r *Reports) begin(name string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	running := 0
	for _, try := range r.attempts {
		if try.running {
			running++
		}
	}
	try := r.attempts[name]
	if try == nil {
		try = &attempt{first: r.Now(), pause: firstPause}
		r.attempts[name] = try
	}
	if running >= maxSending || try.running || r.Now().Before(try.next) {
		return false
	}
	try.running = true
	return true
}

func (r *Reports) end(name string, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err == nil {
		delete(r.attempts, name)
		return
	}
	r.Log.Warn("cannot send a report; retrying", "report", name, "error", err)
	try := r.attempts[name]
	try.running = false
	try.err = err
	try.next = r.Now().Add(try.pause)
	try.pause = min(2*try.pause, maxPause)
}

// recipients returns a delivery for everybody who gets a report, once for each address.
func (r *Reports) recipients(report *Report) []delivery {
	var list []delivery
	add := func(email string) {
		known := func(d delivery) bool { return strings.EqualFold(d.Email, email) }
		if !slices.ContainsFunc(list, known) {
			list = append(list, delivery{ID: uuid.NewString(), Email: email})
		}
	}
	for _, email := range report.Emails {
		add(email)
	}
	for _, name := range report.Channels {
		if channel, ok := r.Channel(name); ok && channel.Type == notify.Email {
			for _, email := range channel.To {
				add(email)
			}
			continue
		}
		list = append(list, delivery{ID: uuid.NewString(), Channel: name})
	}
	return list
}

// deliver sends a report to all who have not got it.
func (r *Reports) deliver(ctx context.Context, report *Report) (err error) {
	defer api.Recover(r.Log, &err)
	err = r.updateState(ctx, report.Name, func(s *state) {
		if !r.newlyDue(report, s) {
			return
		}
		s.Due = report.Schedule.latest(r.Now()).UTC()
		s.Pending = r.recipients(report) // whoever missed the last one gets this one only
		s.Failed = nil
	})
	if err != nil {
		return err
	}
	s := r.state(report.Name)
	if err := r.giveUpOn(ctx, report.Name, &s); err != nil || len(s.Pending) == 0 {
		return err
	}
	queries, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	shown, err := r.compose(queries, report, s.Due)
	if err != nil {
		return err
	}
	for _, to := range s.Pending {
		err = errors.Join(err, r.deliverTo(ctx, report, shown, to))
	}
	return err
}

// giveUpOn removes the deliveries that must not be tried again: those that another leader has begun, and those that
// have failed for too long.
func (r *Reports) giveUpOn(ctx context.Context, name string, s *state) error {
	failure := r.lastingFailure(name)
	reasons := map[string]string{}
	for _, to := range s.Pending {
		switch {
		case to.Begun:
			reasons[to.ID] = "the server stopped while it was sending this; it may have arrived"
		case failure != nil:
			reasons[to.ID] = failure.Error()
		}
	}
	if len(reasons) == 0 {
		return nil
	}
	err := r.updateState(ctx, name, func(s *state) {
		for _, to := range slices.Clone(s.Pending) {
			if reason := reasons[to.ID]; reason != "" {
				s.finish(to, reason)
			}
		}
	})
	*s = r.state(name)
	return err
}

// lastingFailure returns the last error of a report that could not be sent for too long.
func (r *Reports) lastingFailure(name string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if try := r.attempts[name]; try != nil && r.Now().Sub(try.first) > giveUp {
		return try.err
	}
	return nil
}

func (s *state) finish(to delivery, failure string) {
	s.Pending = slices.DeleteFunc(s.Pending, func(d delivery) bool { return d.ID == to.ID })
	if failure != "" {
		if s.Failed == nil {
			s.Failed = map[string]string{}
		}
		s.Failed[to.name()] = failure
	}
}

// setBegun marks a delivery, and reports whether the recipient still wants it.
func (s *state) setBegun(to delivery, begun bool) (wanted bool) {
	for i := range s.Pending {
		if s.Pending[i].ID == to.ID {
			s.Pending[i].Begun = begun
			return !s.hasUnsubscribed(to)
		}
	}
	return false
}

func (s *state) hasUnsubscribed(to delivery) bool {
	return slices.Contains(s.Unsubscribed, strings.ToLower(to.Email))
}

// deliverTo sends a report to one recipient, between two entries in the log.
func (r *Reports) deliverTo(ctx context.Context, report *Report, shown *content, to delivery) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	isWanted := false
	if err := r.updateState(ctx, report.Name, func(s *state) { isWanted = s.setBegun(to, true) }); err != nil {
		return err
	}
	// What has begun ends, also while the server stops.
	ctx = context.WithoutCancel(ctx)
	var failure error
	if isWanted {
		failure = r.send(ctx, report, shown, to)
	}
	isFinal := notify.IsFinal(failure)
	err := r.updateState(ctx, report.Name, func(s *state) {
		switch {
		case isFinal:
			s.finish(to, failure.Error())
			return
		case failure != nil:
			s.setBegun(to, false)
			return
		}
		s.finish(to, "")
		if isWanted {
			s.Sent = r.Now().UTC()
		}
	})
	if failure != nil && !isFinal {
		return fmt.Errorf("%s: %w", to.name(), failure)
	}
	return err
}

// send sends a report to one recipient.
func (r *Reports) send(ctx context.Context, report *Report, shown *content, to delivery) error {
	channel := notify.Channel{Type: notify.Email, To: []string{to.Email}}
	var message notify.Message
	if to.Channel == "" {
		link, err := r.unsubscribeLink(ctx, report.Name, to.Email)
		if err != nil {
			return err
		}
		if message, err = shown.mail(link); err != nil {
			return err
		}
	} else {
		found, ok := r.Channel(to.Channel)
		if !ok { // a store that was rebuilt from its archive has no channels, because of their secrets
			return errors.New("the channel does not exist; create it again")
		}
		channel = found
		message = notify.Message{Title: shown.subject(), Text: shown.text(styleOf(channel.Type)), Link: shown.Link}
	}
	message.ID = to.ID
	message.Group = "spoor-report-" + report.Name
	message.At = r.Now()
	return r.Sender.Send(ctx, channel, message)
}

func (r *Reports) state(name string) state {
	s := state{}
	if d, ok := r.store.Document(StateDocument, name); ok {
		_ = json.Unmarshal(d.Value, &s) // one of a later version counts as none
	}
	return s
}

// updateState changes the state of a report, unless the report was deleted.
func (r *Reports) updateState(ctx context.Context, name string, change func(*state)) error {
	r.writing.Lock()
	defer r.writing.Unlock()
	if _, exists := r.store.Document(ReportDocument, name); !exists {
		return nil
	}
	s := r.state(name)
	change(&s)
	value, err := json.Marshal(s, json.Deterministic(true), jsontext.AllowInvalidUTF8(true)) // mail servers answer in any encoding
	if err != nil {
		return err
	}
	if d, _ := r.store.Document(StateDocument, name); bytes.Equal(value, d.Value) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, commitTimeout)
	defer cancel()
	_, err = r.store.PutDocument(ctx, StateDocument, name, value)
	return err
}
