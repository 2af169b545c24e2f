package alerts

import (
	"context"
	"slices"
	"time"

	"github.com/google/uuid"

	"spoor/server/delivery/channels"
	"spoor/server/delivery/notify"
)

const (
	maxSending = 8 // at once
	firstPause = 5 * time.Second
	maxPause   = 5 * time.Minute
	giveUp     = 24 * time.Hour
	// closeTimeout is how long a request to delete an alert may wait for PagerDuty.
	closeTimeout = 5 * time.Second
)

// sendPending starts to send the notifications in the log that are due. If this node ends between sending one and
// removing it from the log, the next leader sends it again, with the same ID.
func (a *Alerts) sendPending(ctx context.Context) {
	alive := map[string]bool{}
	for _, d := range a.states.AllStored() {
		for _, n := range a.sendPendingOf(ctx, d.Name) {
			alive[n.ID] = true
		}
	}
	a.outbox.Retain(func(id string) bool { return alive[id] })
}

// sendPendingOf does that for one alert, and returns all its notifications in the log.
func (a *Alerts) sendPendingOf(ctx context.Context, alert string) []notification {
	pending := a.states.Value(alert).Pending
	for _, n := range pending {
		a.outbox.Send(n.ID, func() error { return a.sendAndRemove(ctx, alert, n.ID) })
	}
	return pending
}

// sendAndRemove sends a notification, and removes it from the log if it has arrived or is too old.
func (a *Alerts) sendAndRemove(ctx context.Context, alert, id string) error {
	pending := a.states.Value(alert).Pending // again: it may have arrived, or lost the name of a deleted person
	i := slices.IndexFunc(pending, func(n notification) bool { return n.ID == id })
	if i < 0 {
		return nil
	}
	n := pending[i]
	err := a.send(ctx, a.alerts.Find(alert), n)
	gaveUp := err != nil && a.Now().Sub(n.At) > giveUp
	if err == nil || gaveUp {
		if gaveUp {
			a.Log.Error("gave up on a notification", "alert", alert, "channel", n.Channel, "error", err)
		}
		return a.updateState(ctx, alert, func(s *state) error {
			s.finish(n, gaveUp)
			return nil
		})
	}
	if ctx.Err() == nil {
		a.Log.Warn("cannot send a notification; retrying", "alert", alert, "channel", n.Channel, "error", err)
	}
	return err
}

// finish removes a notification that has arrived, or that never will.
func (s *state) finish(n notification, gaveUp bool) {
	s.Pending = slices.DeleteFunc(s.Pending, func(p notification) bool { return p.ID == n.ID })
	if !gaveUp {
		return
	}
	for i := range s.Changes {
		if s.Changes[i].At.Equal(n.At) {
			s.Changes[i].Undelivered = append(s.Changes[i].Undelivered, n.Channel)
		}
	}
}

func (a *Alerts) send(ctx context.Context, alert *Alert, n notification) error {
	if alert == nil || !slices.Contains(alert.Channels, n.Channel) {
		return nil // nobody wants to hear of it there any more
	}
	channel, err := channels.Find(a.channels, n.Channel)
	if err != nil {
		return err
	}
	if channel.Type == notify.PagerDuty && !n.Firing && n.OthersFire {
		return nil // its incident goes on
	}
	message := notify.Message{
		ID: n.ID, Group: "spoor-" + alert.Name, Title: n.title(alert.Title), Text: n.Text + "\n" + alert.Query,
		Solved: !n.Firing && !n.OthersFire, At: n.At, Details: a.details(alert, n),
	}
	if a.Dashboard != "" {
		message.Link = a.Dashboard + "/#/alerts"
	}
	return a.Sender.Send(ctx, channel, message)
}

func (a *Alerts) details(alert *Alert, n notification) details {
	d := details{Name: alert.Name, Firing: n.Firing, Title: alert.Title, Query: alert.Query, Reason: n.Text}
	if n.Groups == "" {
		return d
	}
	for _, g := range a.states.Value(alert.Name).Groups {
		d.FiringGroups = append(d.FiringGroups, g.Key.values())
	}
	return d
}

// closeIncidents closes what a deleted alert has opened at PagerDuty. Otherwise, people would be called for it forever.
func (a *Alerts) closeIncidents(ctx context.Context, alert *Alert) {
	ctx, cancel := context.WithTimeout(ctx, closeTimeout)
	defer cancel()
	for _, channel := range alert.Channels {
		if a.channels.Value(channel).Type != notify.PagerDuty {
			continue
		}
		n := notification{ID: uuid.NewString(), Channel: channel, At: a.Now(), Text: "The alert was deleted."}
		if err := a.send(ctx, alert, n); err != nil {
			a.Log.Warn("cannot close the incident of a deleted alert", "alert", alert.Name, "channel", channel, "error", err)
		}
	}
}

// details describe an alert to programs.
type details struct {
	Name   string `json:"name"`
	Firing bool   `json:"firing"`
	Title  string `json:"title"`
	Query  string `json:"query"`
	Reason string `json:"reason"`
	// FiringGroups are all groups that fire now, each with the values of `by`.
	FiringGroups [][]any `json:"firing_groups,omitempty"`
}
