package reports

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"spoor/server/core/tasks"
	"spoor/server/delivery/channels"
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

const (
	tick          = 5 * time.Second
	firstPause    = 15 * time.Second
	maxPause      = 10 * time.Minute
	giveUp        = 12 * time.Hour // after the first attempt
	maxSending    = 2              // reports at once: their queries take time from those of people
	commitTimeout = 10 * time.Second
	queryTimeout  = 2 * time.Minute // of all queries of a report
)

// Watch returns the job that sends the reports.
func (r *Reports) Watch() tasks.Job {
	return tasks.Job{Name: "send reports", Every: tick, Run: r.SendDue, Stop: r.outbox.Wait}
}

// SendDue begins to send the reports that are due. A new leader must have applied what the last one has sent.
func (r *Reports) SendDue(ctx context.Context) error {
	r.outbox.Retain(r.reports.Has)
	for _, report := range r.reports.All() {
		if report.Schedule.prepare() != nil || !r.isDue(report) {
			continue
		}
		r.outbox.Send(report.Name, func() error {
			err := r.deliver(ctx, report)
			if err != nil {
				r.Log.Warn("cannot send a report; retrying", "report", report.Name, "error", err)
			}
			return err
		})
	}
	return nil
}

// isDue reports whether there is something to send.
func (r *Reports) isDue(report *Report) bool {
	s := r.states.Value(report.Name)
	return len(s.Pending) > 0 || r.newlyDue(report, &s)
}

func (r *Reports) newlyDue(report *Report, s *state) bool {
	due := report.Schedule.latest(r.Now())
	return due.After(s.Due) && due.After(report.Since)
}

// recipients returns a delivery for everybody who gets a report, once for each address.
func (r *Reports) recipients(report *Report) []delivery {
	var list []delivery
	add := func(email string) {
		known := func(d delivery) bool { return strings.EqualFold(d.Email, email) }
		if !slices.ContainsFunc(list, known) && !r.isBlocked(email) {
			list = append(list, delivery{ID: uuid.NewString(), Email: email})
		}
	}
	for _, email := range report.Emails {
		add(email)
	}
	for _, name := range report.Channels {
		if channel := r.channels.Value(name); channel.Type == notify.Email {
			for _, email := range channel.To {
				add(email)
			}
			continue
		}
		list = append(list, delivery{ID: uuid.NewString(), Channel: name})
	}
	return list
}

func (r *Reports) isBlocked(email string) bool { return r.IsBlocked != nil && r.IsBlocked(email) }

// deliver sends a report to all who have not got it.
func (r *Reports) deliver(ctx context.Context, report *Report) (err error) {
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
	s := r.states.Value(report.Name)
	if err := r.giveUpOn(ctx, report.Name, &s); err != nil || len(s.Pending) == 0 {
		return err
	}
	reading, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	shown, err := r.compose(reading, report, s.Due)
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
	*s = r.states.Value(name)
	return err
}

// lastingFailure returns the last error of a report that could not be sent for too long.
func (r *Reports) lastingFailure(name string) error {
	if failure := r.outbox.Failure(name); r.Now().Sub(failure.Since) > giveUp {
		return failure.Err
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
	isWanted = isWanted && !r.isBlocked(to.Email)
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
		found, err := channels.Find(r.channels, to.Channel)
		if err != nil {
			return err
		}
		channel = found
		message = notify.Message{Title: shown.subject(), Text: shown.text(styleOf(channel.Type)), Link: shown.Link}
	}
	message.ID = to.ID
	message.Group = "spoor-report-" + report.Name
	message.At = r.Now()
	return r.Sender.Send(ctx, channel, message)
}

// updateState changes the state of a report, unless the report was deleted.
func (r *Reports) updateState(ctx context.Context, name string, change func(*state)) error {
	ctx, cancel := context.WithTimeout(ctx, commitTimeout)
	defer cancel()
	return r.states.Update(ctx, name, func(s *state) error {
		change(s)
		return nil
	})
}
