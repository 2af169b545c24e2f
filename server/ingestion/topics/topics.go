// Package topics stores the events of Kafka topics.
//
// Each topic has a worker on the leader. It reads messages, stores their events like those of a request, and then keeps how far it has
// read, as a document. After a crash it reads some messages again. Their events have the same eventIds, so they count once.
package topics

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strings"

	"github.com/go-json-experiment/json"

	"spoor/server/core/api"
	"spoor/server/core/audit"
	"spoor/server/core/auth"
	"spoor/server/core/docstore"
	"spoor/server/core/httpd"
	"spoor/server/core/platform"
	"spoor/server/core/tasks"
	"spoor/server/delivery/kafka"
	"spoor/server/delivery/webhook"
	"spoor/server/ingestion/importer"
	"spoor/server/ingestion/imports"
	"spoor/server/ingestion/ingest"
	"spoor/server/ingestion/intake"
)

var spec = docstore.Spec[Topic]{
	Kind: "topic", Noun: "topic", Limits: docstore.Limits{Documents: maxTopics, Bytes: docstore.MaxBytes, Versions: docstore.DefaultVersions},
	NoReferences: true, NoPersonalData: true, Rebuild: docstore.RebuildSecrets,
	Withhold: func(_ string, t *Topic) (*Topic, string) {
		if t.Password == "" && !strings.Contains(t.URL, "@") {
			return t, ""
		}
		t.URL, t.Password, t.Paused = "", "", true
		return t, "is paused until you enter its URL and password again; it then continues where it was"
	},
}

// stateSpec is for a rebuild, too. The archive writes documents before events, so no offset is ahead of the events that it has.
var stateSpec = docstore.Spec[state]{
	Kind: "topic_state", Noun: "position in a topic", PartOf: spec.Kind, Limits: docstore.Limits{Documents: 10 * maxTopics, Bytes: docstore.MaxBytes},
	NoReferences: true, Rebuild: docstore.RebuildAll,
	Erase: func(_ context.Context, _ *docstore.Erasure, _ string, s *state) error {
		s.LastReject = "" // it can quote a message
		return nil
	},
}

const (
	maxTopics        = 50
	maxURLBytes      = 2000
	maxPasswordBytes = 500
	maxMappingBytes  = 64 << 10
)

// Topic is a topic whose events are stored.
type Topic struct {
	URL      string `json:"url,omitzero"` // see kafka.Address
	Password string `json:"password,omitzero"`
	// Format is the product whose events the messages have, such as segment. Empty: Spoor's own events.
	Format string `json:"format,omitzero"`
	// Mapping converts other messages; see importer.Mapping.
	Mapping string `json:"mapping,omitzero"`
	// FromStart reads what is in the topic already. Otherwise only new messages are read.
	FromStart bool `json:"fromStart,omitzero"`
	Paused    bool `json:"paused,omitzero"`
}

func (t *Topic) readMapping() (*importer.Mapping, error) {
	var mapping []byte
	if t.Mapping != "" {
		mapping = []byte(t.Mapping)
	}
	conversion, err := importer.ParseConversion(t.Format, mapping)
	if err == nil && conversion.Format != "" {
		err = fmt.Errorf("messages are JSON; %s is a format of files", conversion.Format)
	}
	return conversion.Mapping, err
}

// state is how far a topic was read.
type state struct {
	Offsets    kafka.Offsets `json:"offsets"`
	Stored     int64         `json:"stored"`
	Duplicates int64         `json:"duplicates"`
	Rejected   int64         `json:"rejected"`
	// LastReject is why the latest message could not be stored.
	LastReject string `json:"lastReject,omitzero"`
}

// Topics handles requests, and reads topics while this node leads.
type Topics struct {
	*platform.Env
	intake *intake.Intake
	dial   kafka.Dial

	topics  *docstore.Collection[Topic]
	states  *docstore.Collection[state]
	workers tasks.Workers[*worker]
}

// Register adds the feature to a server. Unless private addresses are allowed, it connects to public ones only.
func Register(env *platform.Env, in *intake.Intake, allowPrivate bool) {
	t := &Topics{
		Env: env, intake: in, dial: webhook.NewDialer(allowPrivate).DialContext,
		topics: docstore.Open(env.Documents, &spec), states: docstore.Open(env.Documents, &stateSpec),
	}
	env.Tasks.OnLeader(t.workers.Job("start reading topics", t.topics.AllStored, t.newWorker))
	// The leader reads them.
	env.HTTP.Add([]httpd.Route{
		{Method: "GET", Path: "/api/topics", Name: "topics", Key: auth.Admin, Node: httpd.LeaderNode, JSON: t.List},
		{Method: "PUT", Path: "/api/topics/*", Name: "topic", Key: auth.Admin, MaxBody: 2 * httpd.SmallBody, Versioned: true, Audit: "topic.save", JSON: t.Put},
		{Method: "DELETE", Path: "/api/topics/*", Name: "topic", Key: auth.Admin, Versioned: true, Audit: "topic.delete", JSON: t.Delete},
	})
}

// newWorker returns false if the topic is paused, or if a rebuild has not restored its offsets yet.
func (t *Topics) newWorker(name string) (*worker, bool) {
	topic, s := t.topics.Find(name), t.states.Find(name)
	if topic == nil || topic.Paused || s == nil {
		return nil, false
	}
	s.LastReject = "" // see worker.save
	sender := ingest.Sender{Key: "topic " + name}
	w := &worker{all: t, name: name, from: *topic, state: *s, collected: imports.NewCollectedSink(t.Env, t.intake, sender)}
	sender.Source = name
	w.to = imports.NewSink(t.Env, t.intake, sender)
	return w, true
}

func invalid(format string, args ...any) error {
	return api.Fail(http.StatusBadRequest, "bad_topic", format, args...)
}

// Status is a topic as the API shows it, without its password.
type Status struct {
	Name       string `json:"name"`
	Index      uint64 `json:"index"`
	Topic      string `json:"topic"`
	Broker     string `json:"broker"`
	Format     string `json:"format,omitzero"`
	Paused     bool   `json:"paused"`
	Stored     int64  `json:"stored"`
	Duplicates int64  `json:"duplicates"`
	Rejected   int64  `json:"rejected"`
	LastReject string `json:"last_reject,omitzero"`
	Error      string `json:"error,omitzero"` // why it cannot be read now
}

func (t *Topics) status(name string, version uint64, topic *Topic) Status {
	s := Status{Name: name, Index: version, Format: topic.Format, Paused: topic.Paused}
	if at, err := kafka.ParseAddress(topic.URL); err == nil {
		s.Topic, s.Broker = at.Topic, at.Brokers[0]
	}
	current := t.states.Value(name)
	storedReject := current.LastReject
	if w, isRunning := t.workers.Get(name); isRunning {
		var err error
		if current, err = w.report(); err != nil {
			s.Error = err.Error()
		}
	}
	s.Stored, s.Duplicates, s.Rejected, s.LastReject = current.Stored, current.Duplicates, current.Rejected, cmp.Or(current.LastReject, storedReject)
	return s
}

// List returns all topics, sorted by name.
func (t *Topics) List(*api.Request) (any, error) {
	list := []Status{}
	for _, e := range t.topics.Entries() {
		list = append(list, t.status(e.Name, e.Version, e.Value))
	}
	return map[string][]Status{"topics": list}, nil
}

// Put adds or changes a topic. The URL and the password are kept if they are left out.
func (t *Topics) Put(c *api.Request) (any, error) {
	defer t.workers.Pause(c.Name)()
	topic, err := t.topics.Save(c, func(old *Topic) (*Topic, error) { return t.change(c, old) })
	if err != nil {
		return nil, err
	}
	return t.status(c.Name, c.Index, topic), nil
}

// change returns the topic in a request, and stores the offsets at which a new one begins.
func (t *Topics) change(c *api.Request, current *Topic) (*Topic, error) {
	var topic Topic
	if err := json.Unmarshal(c.Body, &topic, json.RejectUnknownMembers(true)); err != nil {
		return nil, invalid(`the body must be a topic, for example {"url":"kafka://broker:9092/events"}: %.300s`, err)
	}
	old := cmp.Or(current, &Topic{})
	if topic.URL == "" {
		topic.Password = cmp.Or(topic.Password, old.Password)
		topic.URL = old.URL
	}
	at, err := kafka.ParseAddress(topic.URL)
	if err != nil {
		return nil, invalid("url: %s", err)
	}
	if len(topic.URL) > maxURLBytes || len(topic.Password) > maxPasswordBytes || len(topic.Mapping) > maxMappingBytes {
		return nil, invalid("the URL can have %d bytes, the password %d and the mapping %d", maxURLBytes, maxPasswordBytes, maxMappingBytes)
	}
	if _, err := topic.readMapping(); err != nil {
		return nil, invalid("%s", err)
	}
	s := t.states.Value(c.Name)
	wasWithheld := current != nil && current.URL == ""
	if s.Offsets != nil && (old.URL == topic.URL || wasWithheld) {
		return &topic, nil
	}
	if s.Offsets, err = kafka.FindOffsets(c.Reading, at, topic.Password, t.dial, topic.FromStart); err != nil {
		return nil, invalid("%s", err)
	}
	_, err = t.states.Put(audit.Without(c.Context), c.Name, &s)
	return &topic, err
}

// Delete stops reading a topic. Its events remain stored.
func (t *Topics) Delete(c *api.Request) (any, error) {
	defer t.workers.Pause(c.Name)()
	return t.topics.HandleDelete(c)
}
