package alerts

import (
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/go-json-experiment/json"
	"github.com/google/uuid"

	"spoor/server/core/api"
	"spoor/server/delivery/notify"
	"spoor/server/delivery/webhook"
	"spoor/server/ingestion/governance"
)

// ChannelStatus is a channel without its secrets.
type ChannelStatus struct {
	Name  string   `json:"name"`
	Index uint64   `json:"index"`
	Type  string   `json:"type"`
	To    []string `json:"to,omitzero"`
	Host  string   `json:"host,omitzero"`   // of the URL; the rest is a secret
	Used  []string `json:"alerts,omitzero"` // names of the alerts that use it
	// Reports are the names of the reports that go there.
	Reports []string `json:"reports,omitzero"`
}

// Channel returns a channel with its secrets.
func (a *Alerts) Channel(name string) (notify.Channel, bool) {
	var c notify.Channel
	d, ok := a.store.Document(ChannelDocument, name)
	if ok {
		ok = json.Unmarshal(d.Value, &c) == nil
	}
	return c, ok
}

func (a *Alerts) channelStatus(d governance.Document) ChannelStatus {
	c, _ := a.Channel(d.Name)
	s := ChannelStatus{Name: d.Name, Index: d.Index, Type: c.Type, To: c.To}
	if u, err := url.Parse(c.URL); err == nil {
		s.Host = u.Host
	}
	for _, alert := range a.store.Documents(AlertDocument) {
		var v Alert
		if json.Unmarshal(alert.Value, &v) == nil && slices.Contains(v.Channels, d.Name) {
			s.Used = append(s.Used, alert.Name)
		}
	}
	if a.OtherUses != nil {
		s.Reports = a.OtherUses(d.Name)
	}
	return s
}

// ListChannels returns all channels, sorted by name.
func (a *Alerts) ListChannels(*api.Request) (any, error) {
	list := []ChannelStatus{}
	for _, d := range a.store.Documents(ChannelDocument) {
		list = append(list, a.channelStatus(d))
	}
	return map[string][]ChannelStatus{"channels": list}, nil
}

// PutChannel creates or replaces a channel.
func (a *Alerts) PutChannel(c *api.Request) (any, error) {
	var channel notify.Channel
	err := json.Unmarshal(c.Body, &channel, json.RejectUnknownMembers(true))
	if err == nil {
		err = channel.Check()
	}
	if err != nil {
		return nil, api.Fail(http.StatusBadRequest, "bad_channel",
			`the body must be a channel, for example {"type":"slack","url":"https://hooks.slack.com/..."}: %.300s`, err)
	}
	a.writing.Lock()
	defer a.writing.Unlock()
	if _, exists := a.store.Document(ChannelDocument, c.Name); !exists && len(a.store.Documents(ChannelDocument)) >= MaxChannels {
		return nil, api.Fail(http.StatusConflict, "too_many_documents", "there are already %d channels; delete some", MaxChannels)
	}
	value, err := json.Marshal(channel)
	if err != nil {
		return nil, err
	}
	if c.Index, err = a.store.PutDocument(c.Context, ChannelDocument, c.Name, value); err != nil {
		return nil, err
	}
	return a.channelStatus(governance.Document{Name: c.Name, Index: c.Index}), nil
}

// DeleteChannel deletes a channel that no alert or report uses.
func (a *Alerts) DeleteChannel(c *api.Request) (any, error) {
	a.writing.Lock()
	defer a.writing.Unlock()
	status := a.channelStatus(governance.Document{Name: c.Name})
	if used := slices.Concat(status.Used, status.Reports); len(used) > 0 {
		return nil, api.Fail(http.StatusConflict, "in_use", "these alerts and reports use the channel: %.300s; change them first",
			strings.Join(used, ", "))
	}
	if err := c.Delete(a.store, ChannelDocument, unknownChannel(c.Name)); err != nil {
		return nil, err
	}
	return map[string]bool{"deleted": true}, nil
}

func unknownChannel(name string) error {
	return api.Fail(http.StatusNotFound, "not_found", "unknown channel %.100q; GET /api/channels lists them", name)
}

// TestChannel sends a message and returns when it has arrived.
func (a *Alerts) TestChannel(c *api.Request) (any, error) {
	channel, ok := a.Channel(c.Name)
	if !ok {
		return nil, unknownChannel(c.Name)
	}
	message := notify.Message{
		ID: uuid.NewString(), Group: "spoor-test", At: c.Now,
		Title: "Test of Spoor", Text: "Alerts will arrive here. You can ignore this message.", Link: a.Dashboard,
	}
	err := a.Sender.Send(c.Reading, channel, message)
	if err == nil && channel.Type == notify.PagerDuty { // close the incident that the test has opened
		message.Solved = true
		err = a.Sender.Send(c.Reading, channel, message)
	}
	if err != nil {
		return nil, api.Fail(http.StatusBadGateway, "not_delivered", "the message did not arrive: %.500s", webhook.Explain(err))
	}
	return map[string]bool{"delivered": true}, nil
}
