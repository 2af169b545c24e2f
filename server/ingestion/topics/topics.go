// Package topics stores the events of Kafka topics.
//
// Each topic has a worker on the leader. It reads messages, stores their events like those of a request, and then keeps how far it has
// read, as a document. After a crash it reads some messages again. Their events have the same eventIds, so they count once.
package topics

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/go-json-experiment/json"

	"spoor/engine/deadletter"
	"spoor/server/core/api"
	"spoor/server/delivery/kafka"
	"spoor/server/ingestion/governance"
	"spoor/server/ingestion/importer"
)

// Kinds of documents.
const (
	Document      = "topic"
	stateDocument = "topic_state"
)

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

func (t *Topic) converter() (importer.Converter, error) {
	var mapping []byte
	if t.Mapping != "" {
		mapping = []byte(t.Mapping)
	}
	conversion, err := importer.ParseConversion(t.Format, mapping)
	if err == nil && conversion.Format != "" {
		err = fmt.Errorf("messages are JSON; %s is a format of files", conversion.Format)
	}
	return conversion.Converter, err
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

// Store stores documents.
type Store interface {
	PutDocument(ctx context.Context, kind, name string, value []byte) (index uint64, err error)
	DeleteDocument(ctx context.Context, kind, name string) (found bool, index uint64, err error)
	Document(kind, name string) (governance.Document, bool)
	Documents(kind string) []governance.Document
}

// Collected stores what collectors have checked.
type Collected interface {
	importer.Sender
	StoreDeadLetters(ctx context.Context, letters []*deadletter.Letter) error
}

// Options configure Topics.
type Options struct {
	Dial kafka.Dial
	Log  *slog.Logger
	// To returns what stores the events of a topic.
	To func(topic string) importer.Sender
	// Collected returns the same for what collectors have written.
	Collected func(topic string) Collected
	Leads     func() error // nil while this node decides on writes
}

// Topics handles requests, and reads topics while this node leads.
type Topics struct {
	Options
	store Store

	changing sync.Mutex // held while workers are started or stopped, and while documents change
	mu       sync.Mutex
	workers  map[string]*worker
}

// New returns the topics of a store. Call Watch to let them work.
func New(store Store, options Options) *Topics {
	return &Topics{Options: options, store: store, workers: map[string]*worker{}}
}

const watchInterval = 500 * time.Millisecond

// Watch reads topics until ctx ends.
func (t *Topics) Watch(ctx context.Context) {
	api.Repeat(ctx, t.Log, watchInterval, func() { t.update(ctx) })
	t.changing.Lock()
	defer t.changing.Unlock()
	t.stopOthers(nil)
}

// update starts and stops workers, so that there is one for each topic that is not paused.
func (t *Topics) update(ctx context.Context) {
	t.changing.Lock()
	defer t.changing.Unlock()
	var documents []governance.Document
	if t.Leads() == nil {
		documents = t.store.Documents(Document)
	}
	t.stopOthers(documents)
	for _, d := range documents {
		if t.running(d.Name) != nil {
			continue
		}
		var topic Topic
		if err := json.Unmarshal(d.Value, &topic); err != nil || topic.Paused {
			continue
		}
		w := &worker{all: t, name: d.Name, index: d.Index, from: topic, state: t.state(d.Name), done: make(chan struct{})}
		var working context.Context
		working, w.cancel = context.WithCancel(ctx)
		t.mu.Lock()
		t.workers[d.Name] = w
		t.mu.Unlock()
		go w.run(working)
	}
}

func (t *Topics) running(name string) *worker {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.workers[name]
}

// stopOthers stops the workers of topics that are not among the documents, or were changed. The caller holds changing.
func (t *Topics) stopOthers(documents []governance.Document) {
	t.mu.Lock()
	var old []*worker
	for name, w := range t.workers {
		isCurrent := func(d governance.Document) bool { return d.Name == name && d.Index == w.index }
		if !slices.ContainsFunc(documents, isCurrent) {
			old = append(old, w)
			delete(t.workers, name)
		}
	}
	t.mu.Unlock()
	for _, w := range old {
		w.cancel()
	}
	for _, w := range old {
		<-w.done
	}
}

func (t *Topics) state(name string) (s state) {
	if d, ok := t.store.Document(stateDocument, name); ok {
		_ = json.Unmarshal(d.Value, &s)
	}
	return s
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

func (t *Topics) status(d governance.Document) Status {
	var topic Topic
	_ = json.Unmarshal(d.Value, &topic)
	s := Status{Name: d.Name, Index: d.Index, Format: topic.Format, Paused: topic.Paused}
	if at, err := kafka.ParseAddress(topic.URL); err == nil {
		s.Topic, s.Broker = at.Topic, at.Brokers[0]
	}
	current := t.state(d.Name)
	if w := t.running(d.Name); w != nil {
		var err error
		if current, err = w.report(); err != nil {
			s.Error = err.Error()
		}
	}
	s.Stored, s.Duplicates, s.Rejected, s.LastReject = current.Stored, current.Duplicates, current.Rejected, current.LastReject
	return s
}

// List returns all topics, sorted by name.
func (t *Topics) List(*api.Request) (any, error) {
	list := []Status{}
	for _, d := range t.store.Documents(Document) {
		list = append(list, t.status(d))
	}
	return map[string][]Status{"topics": list}, nil
}

// Put adds or changes a topic. The URL and the password are kept if they are left out.
func (t *Topics) Put(c *api.Request) (any, error) {
	t.changing.Lock()
	defer t.changing.Unlock()
	var topic Topic
	if err := json.Unmarshal(c.Body, &topic, json.RejectUnknownMembers(true)); err != nil {
		return nil, invalid(`the body must be a topic, for example {"url":"kafka://broker:9092/events"}: %.300s`, err)
	}
	var old Topic
	if d, exists := t.store.Document(Document, c.Name); exists {
		_ = json.Unmarshal(d.Value, &old)
	} else if len(t.store.Documents(Document)) >= maxTopics {
		return nil, api.Fail(http.StatusConflict, "too_many_documents", "there are already %d topics; delete some", maxTopics)
	}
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
	if _, err := topic.converter(); err != nil {
		return nil, invalid("%s", err)
	}
	s := t.state(c.Name)
	if s.Offsets == nil || old.URL != topic.URL {
		if s.Offsets, err = kafka.FindOffsets(c.Reading, at, topic.Password, t.Dial, topic.FromStart); err != nil {
			return nil, invalid("%s", err)
		}
		if _, err := t.put(c.Context, stateDocument, c.Name, s); err != nil {
			return nil, err
		}
	}
	if c.Index, err = t.put(c.Context, Document, c.Name, topic); err != nil {
		return nil, err
	}
	d, _ := t.store.Document(Document, c.Name)
	return t.status(d), nil
}

func (t *Topics) put(ctx context.Context, kind, name string, v any) (index uint64, err error) {
	value, err := json.Marshal(v)
	if err != nil {
		return 0, err
	}
	return t.store.PutDocument(ctx, kind, name, value)
}

// Delete stops reading a topic. Its events remain stored.
func (t *Topics) Delete(c *api.Request) (any, error) {
	t.changing.Lock()
	defer t.changing.Unlock()
	found, _, err := t.store.DeleteDocument(c.Context, Document, c.Name)
	if err != nil {
		return nil, err
	}
	if !found {
		return nil, api.Fail(http.StatusNotFound, "not_found", "unknown topic %.100q; GET /api/topics lists them", c.Name)
	}
	t.stopOthers(t.store.Documents(Document))
	if _, c.Index, err = t.store.DeleteDocument(c.Context, stateDocument, c.Name); err != nil {
		return nil, err
	}
	return map[string]bool{"deleted": true}, nil
}
