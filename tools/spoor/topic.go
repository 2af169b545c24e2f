package main

import (
	"cmp"
	"context"
	"net/http"
	"net/url"

	"spoor/server/ingestion/topics"
	"spoor/tools/internal/client"
	"spoor/tools/internal/render"
)

// topicCmd groups the commands for Kafka topics.
type topicCmd struct {
	Put    topicPut    `cmd:"" help:"Store the events of a topic."`
	List   topicList   `cmd:"" help:"List topics with their progress."`
	Delete topicDelete `cmd:"" help:"Stop reading a topic. Its events remain."`
}

func topicPath(name string) string { return "/api/topics/" + url.PathEscape(name) }

func topicState(t *topics.Status) string {
	switch {
	case t.Paused:
		return "paused"
	case t.Error != "":
		return "failing: " + render.Printable(t.Error)
	case t.Rejected > 0:
		return "ok; last rejected: " + render.Printable(t.LastReject)
	}
	return "ok"
}

type topicPut struct {
	Name      string `arg:"" help:"Name of the topic in Spoor. Its events have it as source."`
	URL       string `help:"Where the topic is: kafka://BROKER:9092/TOPIC, with ?tls=true&user=NAME if needed. Omit it to keep the URL and the password." name:"url" placeholder:"URL"`
	Password  string `help:"Password of the user." placeholder:"PASSWORD"`
	Format    string `help:"Product whose events the messages have: segment, posthog, mixpanel, amplitude or ga4. Default: Spoor's own events." placeholder:"PRODUCT"`
	Mapping   string `help:"File that says how to convert other messages; see the guide for imports." placeholder:"FILE"`
	FromStart bool   `help:"Also read what is in the topic already."`
	Pause     bool   `help:"Do not read until you run the command without --pause."`
}

// Help implements kong.HelpProvider.
func (topicPut) Help() string {
	return examples("Each message counts once, whatever fails. Needs an admin key.",
		"spoor topic put shop --url kafka://broker1:9092,broker2:9092/shop-events --from-start",
		"spoor topic put tracking --url 'kafka://broker:9093/tracks?tls=true&user=spoor' --password SECRET --format segment")
}

// Run implements the command.
func (x *topicPut) Run(ctx context.Context, env *environment) error {
	body := topics.Topic{URL: x.URL, Password: x.Password, Format: x.Format, FromStart: x.FromStart, Paused: x.Pause}
	if x.Mapping != "" {
		text, err := env.readFile(x.Mapping)
		if err != nil {
			return err
		}
		body.Mapping = string(text)
	}
	var saved topics.Status
	if err := env.call(ctx, client.Request{Method: http.MethodPut, Path: topicPath(x.Name), Body: body}, &saved); err != nil {
		return err
	}
	return env.printf("Reading %s from %s. See the progress: spoor topic list\n", render.Printable(saved.Topic), render.Printable(saved.Broker))
}

type topicList struct {
	jsonFlag
}

// Run implements the command.
func (x *topicList) Run(ctx context.Context, env *environment) error {
	var all struct{ Topics []topics.Status }
	if done, err := x.ask(ctx, env, client.Request{Path: "/api/topics"}, &all); done {
		return err
	}
	rows := [][]string{{"NAME", "TOPIC", "STORED", "DUPLICATES", "REJECTED", "STATE"}}
	for _, t := range all.Topics {
		rows = append(rows, []string{t.Name, cmp.Or(t.Topic, "?"), render.Count(t.Stored), render.Count(t.Duplicates), render.Count(t.Rejected), topicState(&t)})
	}
	return env.list(rows, "No topics. Add one: spoor topic put shop --url kafka://broker:9092/shop-events")
}

type topicDelete struct {
	Name string `arg:"" help:"Name of the topic in Spoor."`
}

// Run implements the command.
func (x *topicDelete) Run(ctx context.Context, env *environment) error {
	return env.do(ctx, client.Request{Method: http.MethodDelete, Path: topicPath(x.Name)},
		"Deleted %s. Its events remain.\n", render.Printable(x.Name))
}
