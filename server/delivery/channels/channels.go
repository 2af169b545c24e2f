// Package channels keeps the places that alerts and reports are sent to: addresses, chats, PagerDuty and webhooks. Package notify
// does the sending.
package channels

import (
	"net/http"
	"net/url"

	"github.com/go-json-experiment/json"
	"github.com/google/uuid"

	"spoor/server/core/api"
	"spoor/server/core/auth"
	"spoor/server/core/docstore"
	"spoor/server/core/httpd"
	"spoor/server/core/platform"
	"spoor/server/delivery/notify"
	"spoor/server/delivery/webhook"
)

// Spec declares the channels.
var Spec = docstore.Spec[notify.Channel]{
	Kind: "channel", Noun: "channel", Limits: docstore.Limits{Documents: 100, Bytes: 64 << 10, Versions: docstore.DefaultVersions},
	NoReferences: true, NoPersonalData: true, Rebuild: docstore.RebuildSecrets,
	Serves: func(c *notify.Channel, as string) bool { return as != ForReports || c.Type != notify.PagerDuty },
	Withhold: func(_ string, c *notify.Channel) (*notify.Channel, string) {
		if c.URL == "" && c.Secret == "" {
			return c, ""
		}
		c.URL, c.Secret = "", ""
		return c, "delivers nothing until you enter its URL or key again"
	},
}

// ForReports is docstore.Ref.As for a channel that gets reports. One that calls people who are on duty cannot.
const ForReports = "a channel for reports"

// Find returns a channel that messages can be sent to.
func Find(in *docstore.Collection[notify.Channel], name string) (notify.Channel, error) {
	c, err := in.Get(name)
	if err != nil {
		return notify.Channel{}, err
	}
	if c.Check() != nil {
		return *c, api.Fail(http.StatusConflict, "bad_channel", "the channel %.100q has lost its URL or key in a rebuild; save it again", name)
	}
	return *c, nil
}

// Status is a channel without its secrets.
type Status struct {
	Name  string   `json:"name"`
	Index uint64   `json:"index"`
	Type  string   `json:"type"`
	To    []string `json:"to,omitzero"`
	Host  string   `json:"host,omitzero"`   // of the URL; the rest is a secret
	Used  []string `json:"alerts,omitzero"` // names of the alerts that use it
	// Reports are the names of the reports that go there.
	Reports []string `json:"reports,omitzero"`
}

// API handles requests.
type API struct {
	channels  *docstore.Collection[notify.Channel]
	sender    *notify.Sender
	dashboard string
}

// Register adds the feature to a server.
func Register(env *platform.Env, sender *notify.Sender) {
	a := &API{channels: docstore.Open(env.Documents, &Spec), sender: sender, dashboard: env.DashboardURL}
	env.HTTP.Add([]httpd.Route{
		{Method: "GET", Path: "/api/channels", Name: "channels", Key: auth.Edit, JSON: a.list},
		{Method: "POST", Path: "/api/channels/*/test", Name: "channel_test", Key: auth.Admin, Node: httpd.LeaderNode, Audit: "channel.test", JSON: a.test},
		{Method: "PUT", Path: "/api/channels/*", Name: "channel", Key: auth.Admin, MaxBody: httpd.SmallBody, Versioned: true, Audit: "channel.save", JSON: a.put},
		{Method: "DELETE", Path: "/api/channels/*", Name: "channel", Key: auth.Admin, Versioned: true, Audit: "channel.delete", JSON: a.channels.HandleDelete},
	})
}

func (a *API) status(name string, version uint64, c *notify.Channel) Status {
	s := Status{Name: name, Index: version, Type: c.Type, To: c.To}
	if u, err := url.Parse(c.URL); err == nil {
		s.Host = u.Host
	}
	for _, use := range a.channels.UsedBy(name) {
		if use.As == ForReports {
			s.Reports = append(s.Reports, use.Name)
		} else {
			s.Used = append(s.Used, use.Name)
		}
	}
	return s
}

func (a *API) list(*api.Request) (any, error) {
	var list []Status
	for _, c := range a.channels.Entries() {
		list = append(list, a.status(c.Name, c.Version, c.Value))
	}
	return map[string][]Status{"channels": list}, nil
}

// put creates or replaces a channel.
func (a *API) put(c *api.Request) (any, error) {
	var channel notify.Channel
	err := json.Unmarshal(c.Body, &channel, json.RejectUnknownMembers(true))
	if err == nil {
		err = channel.Check()
	}
	if err != nil {
		return nil, api.Fail(http.StatusBadRequest, "bad_channel",
			`the body must be a channel, for example {"type":"slack","url":"https://hooks.slack.com/..."}: %.300s`, err)
	}
	if err := a.channels.Replace(c, &channel); err != nil {
		return nil, err
	}
	return a.status(c.Name, c.Index, &channel), nil
}

// test sends a message and returns when it has arrived.
func (a *API) test(c *api.Request) (any, error) {
	channel, err := Find(a.channels, c.Name)
	if err != nil {
		return nil, err
	}
	message := notify.Message{
		ID: uuid.NewString(), Group: "spoor-test", At: c.Now,
		Title: "Test of Spoor", Text: "Alerts will arrive here. You can ignore this message.", Link: a.dashboard,
	}
	err = a.sender.Send(c.Reading, channel, message)
	if err == nil && channel.Type == notify.PagerDuty { // close the incident that the test has opened
		message.Solved = true
		err = a.sender.Send(c.Reading, channel, message)
	}
	if err != nil {
		return nil, api.Fail(http.StatusBadGateway, "not_delivered", "the message did not arrive: %.500s", webhook.Explain(err))
	}
	return map[string]bool{"delivered": true}, nil
}
