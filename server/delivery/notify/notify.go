// Package notify sends messages to people: by mail, to chats, to on-call services and to webhooks.
package notify

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/mail"
	"slices"
	"strings"
	"time"

	"spoor/server/delivery/webhook"
)

// Kinds of channels.
const (
	Email     = "email"
	Slack     = "slack" // also Mattermost and Rocket.Chat, which take the same webhooks
	Teams     = "teams"
	Discord   = "discord"
	PagerDuty = "pagerduty"
	Webhook   = "webhook"
)

// Kinds lists all kinds of channels.
var Kinds = []string{Email, Slack, Teams, Discord, PagerDuty, Webhook}

// Channel is a destination of messages.
type Channel struct {
	Type string   `json:"type"`
	To   []string `json:"to,omitzero"`  // addresses, for email
	URL  string   `json:"url,omitzero"` // for chats and webhooks; whoever knows it can post there
	// Secret is the routing key for PagerDuty. For a webhook it signs the messages, see signature.
	Secret string `json:"secret,omitzero"`
}

const (
	maxRecipients = 50
	maxSecret     = 200
)

// Check returns an error for people if the channel cannot work.
func (c Channel) Check() error {
	if !slices.Contains(Kinds, c.Type) {
		return fmt.Errorf("unknown type %.40q; use %s", c.Type, strings.Join(Kinds, ", "))
	}
	if len(c.Secret) > maxSecret {
		return fmt.Errorf("secret has %d bytes, the limit is %d", len(c.Secret), maxSecret)
	}
	switch c.Type {
	case Email:
		return c.checkRecipients()
	case PagerDuty:
		if c.Secret == "" {
			return fmt.Errorf("secret is missing: the integration key of the service in PagerDuty (Events API v2)")
		}
		if c.URL == "" {
			return nil
		}
	case Webhook:
		if err := webhook.CheckSecret(c.Secret); err != nil {
			return err
		}
	}
	return webhook.CheckURL(c.URL)
}

func (c Channel) checkRecipients() error {
	if len(c.To) == 0 || len(c.To) > maxRecipients {
		return fmt.Errorf("to must have 1 to %d mail addresses", maxRecipients)
	}
	for _, to := range c.To {
		if _, err := mail.ParseAddress(to); err != nil {
			return fmt.Errorf("%.100q is not a mail address", to)
		}
	}
	return nil
}

// Message is what a channel shows.
type Message struct {
	ID      string    // the same for every attempt to send it
	Group   string    // messages about the same matter have the same group
	Title   string    // one line
	Text    string    // plain text, one or several lines
	Link    string    // where to read more; may be empty
	Solved  bool      // the matter is over
	At      time.Time // when it happened
	Details any       // for programs that receive the webhook, as JSON

	// The rest is for mail only.
	HTML     string    // the same as Text, for mail programs that show HTML; may be empty
	Pictures []Picture // HTML refers to them as cid:NAME
	// Unsubscribe is the URL that takes the reader off the list: after a POST request, without questions (RFC 8058).
	Unsubscribe string
}

// Picture is a picture inside a mail.
type Picture struct {
	Name string
	PNG  []byte
}

// Options configure a Sender.
type Options struct {
	// AllowPrivate lets webhooks reach addresses of private networks and of this machine. Without it, somebody
	// who may create a channel could reach services that only this machine can see.
	AllowPrivate bool
	Mail         MailServer
}

// Sender sends messages.
type Sender struct {
	http *webhook.Client
	mail MailServer
}

// NewSender returns a sender.
func NewSender(opts Options) *Sender {
	return &Sender{http: webhook.NewClient(opts.AllowPrivate), mail: opts.Mail}
}

// SendsMail reports whether a mail server is configured.
func (s *Sender) SendsMail() bool { return s.mail.Configured() }

// Send sends a message. It does not retry. The error has no secrets of the channel.
func (s *Sender) Send(ctx context.Context, c Channel, m Message) error {
	ctx, cancel := context.WithTimeout(ctx, webhook.Timeout)
	defer cancel()
	if c.Type == Email {
		return s.mail.send(ctx, c.To, m)
	}
	return s.post(ctx, c, m)
}

func (s *Sender) post(ctx context.Context, c Channel, m Message) error {
	to, payload := c.payload(m)
	body, err := json.Marshal(payload)
	if err != nil {
		return err
	}
	header := http.Header{}
	if c.Type == Webhook {
		if err := webhook.Sign(header, c.Secret, m.ID, time.Now(), body); err != nil {
			return err
		}
	}
	return s.http.Post(ctx, to, header, body)
}

const pagerDutyURL = "https://events.pagerduty.com/v2/enqueue"

// payload returns where a message is posted to, and its JSON.
func (c Channel) payload(m Message) (to string, body any) {
	text := m.Text
	if m.Link != "" {
		text += "\n" + m.Link
	}
	switch c.Type {
	case Slack:
		return c.URL, map[string]any{"text": "*" + escapeSlack(m.Title) + "*\n" + escapeSlack(text)}
	case Discord:
		return c.URL, map[string]any{
			"content":          Truncate("**"+m.Title+"**\n"+text, 2000),
			"allowed_mentions": map[string]any{"parse": []string{}}, // event names may contain @everyone
		}
	case Teams:
		return c.URL, teamsCard(m.Title, text)
	case PagerDuty:
		return cmp.Or(c.URL, pagerDutyURL), pagerDutyEvent(c.Secret, m)
	}
	return c.URL, webhookBody{m.ID, m.At.UTC(), m.Title, text, m.Details}
}

type webhookBody struct {
	ID    string    `json:"id"`
	Time  time.Time `json:"time"`
	Title string    `json:"title"`
	Text  string    `json:"text"`
	Alert any       `json:"alert,omitempty"`
}

func escapeSlack(text string) string {
	return strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;").Replace(text)
}

// Truncate shortens a text to so many letters, the last of which is an ellipsis.
func Truncate(text string, limit int) string {
	letters := []rune(text)
	if len(letters) <= limit {
		return text
	}
	return string(letters[:limit-1]) + "…"
}

// teamsCard returns a message for a webhook of the Workflows app.
func teamsCard(title, text string) any {
	block := func(text string, more map[string]any) map[string]any {
		b := map[string]any{"type": "TextBlock", "text": text, "wrap": true}
		for k, v := range more {
			b[k] = v
		}
		return b
	}
	return map[string]any{
		"type": "message",
		"attachments": []any{map[string]any{
			"contentType": "application/vnd.microsoft.card.adaptive",
			"content": map[string]any{
				"$schema": "http://adaptivecards.io/schemas/adaptive-card.json",
				"type":    "AdaptiveCard",
				"version": "1.4",
				"body":    []any{block(title, map[string]any{"weight": "Bolder", "size": "Medium"}), block(text, nil)},
			},
		}},
	}
}

// pagerDutyEvent opens or resolves the incident of the group.
func pagerDutyEvent(key string, m Message) any {
	event := map[string]any{"routing_key": key, "event_action": "trigger", "dedup_key": m.Group}
	if m.Solved {
		event["event_action"] = "resolve"
		return event
	}
	event["payload"] = map[string]any{
		"summary":        Truncate(m.Title+": "+m.Text, 1024),
		"source":         "Spoor",
		"severity":       "error",
		"timestamp":      m.At.UTC().Format(time.RFC3339),
		"custom_details": m.Details,
	}
	if m.Link != "" {
		event["links"] = []any{map[string]any{"href": m.Link, "text": "Open in Spoor"}}
	}
	return event
}
