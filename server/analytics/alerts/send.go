package alerts

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/google/uuid"

	"spoor/server/core/api"
	"spoor/server/delivery/notify"
)

// attempt is a notification that is being sent, or waits for the next attempt.
type attempt struct {
	running bool
	next    time.Time
	pause   time.Duration
	err     error // of the last attempt
}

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
	for _, d := range a.store.Documents(StateDocument) {
		for _, n := range a.sendPendingOf(ctx, d.Name) {
			alive[n.ID] = true
		}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	for id, try := range a.sending {
		if !alive[id] && !try.running {
			delete(a.sending, id)
		}
	}
}

// sendPendingOf does that for one alert, and returns all its notifications in the log.
func (a *Alerts) sendPendingOf(ctx context.Context, alert string) []notification {
	pending := a.state(alert).Pending
	for _, n := range pending {
		if a.begin(n) {
			a.deliveries.Go(func() { a.deliver(ctx, alert, n) })
		}
	}
	return pending
}

// begin reports whether a notification is due, and marks it as being sent.
func (a *Alerts) begin(n notification) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	running := 0
	for _, try := range a.sending {
		if try.running {
			running++
		}
	}
	try := a.sending[n.ID]
	if try == nil {
		try = &attempt{pause: firstPause}
	}
	if running >= maxSending || try.running || time.Now().Before(try.next) {
		return false
	}
	try.running = true
	a.sending[n.ID] = try
	return true
}

func (a *Alerts) deliver(ctx context.Context, alert string, n notification) {
	err := api.Try(a.Log, func() error { return a.sendAndRemove(ctx, alert, n) })
	a.mu.Lock()
	defer a.mu.Unlock()
	try := a.sending[n.ID]
	try.running = false
	try.err = err
	try.next = time.Now().Add(try.pause)
	try.pause = min(2*try.pause, maxPause)
}

// sendAndRemove sends a notification, and removes it from the log if it has arrived or is too old.
func (a *Alerts) sendAndRemove(ctx context.Context, alert string, n notification) error {
	err := a.send(ctx, alert, n)
	gaveUp := err != nil && a.Now().Sub(n.At) > giveUp
	if err == nil || gaveUp {
		if gaveUp {
			a.Log.Error("gave up on a notification", "alert", alert, "channel", n.Channel, "error", err)
		}
		return a.updateState(ctx, alert, func(s *state) { s.finish(n, gaveUp) })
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

func (a *Alerts) send(ctx context.Context, name string, n notification) error {
	d, _ := a.store.Document(AlertDocument, name)
	var alert Alert
	if err := json.Unmarshal(d.Value, &alert); err != nil || !slices.Contains(alert.Channels, n.Channel) {
		return nil // nobody wants to hear of it there any more
	}
	channel, ok := a.Channel(n.Channel)
	if !ok { // a store that was rebuilt from its archive has no channels, because of their secrets
		return fmt.Errorf("the channel %q does not exist; create it again", n.Channel)
	}
	if channel.Type == notify.PagerDuty && !n.Firing && n.OthersFire {
		return nil // its incident goes on
	}
	message := notify.Message{
		ID: n.ID, Group: "spoor-" + name, Title: n.title(alert.Title), Text: n.Text + "\n" + alert.Query,
		Solved: !n.Firing && !n.OthersFire, At: n.At, Details: a.details(name, &alert, n),
	}
	if a.Dashboard != "" {
		message.Link = a.Dashboard + "/#/alerts"
	}
	return a.Sender.Send(ctx, channel, message)
}

func (a *Alerts) details(name string, alert *Alert, n notification) details {
	d := details{Name: name, Firing: n.Firing, Title: alert.Title, Query: alert.Query, Reason: n.Text}
	if n.Groups == "" {
		return d
	}
	for _, g := range a.state(name).Groups {
		d.FiringGroups = append(d.FiringGroups, g.Key.values())
	}
	return d
}

// closeIncidents closes what an alert that fires has opened at PagerDuty, because it will be deleted. Otherwise, people
// would be called for it for ever.
func (a *Alerts) closeIncidents(ctx context.Context, name string) {
	d, _ := a.store.Document(AlertDocument, name)
	var alert Alert
	if json.Unmarshal(d.Value, &alert) != nil || !a.state(name).Firing {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, closeTimeout)
	defer cancel()
	for _, channel := range alert.Channels {
		if c, ok := a.Channel(channel); !ok || c.Type != notify.PagerDuty {
			continue
		}
		n := notification{ID: uuid.NewString(), Channel: channel, At: a.Now(), Text: "The alert was deleted."}
		if err := a.send(ctx, name, n); err != nil {
			a.Log.Warn("cannot close the incident of a deleted alert", "alert", name, "channel", channel, "error", err)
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
