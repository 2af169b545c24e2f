package kafka

import (
	"context"
	"fmt"
	"net/http"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
	"github.com/twmb/franz-go/pkg/sr"
)

// Schemas that records can have with a registry.
const (
	Avro     = "avro"
	Protobuf = "protobuf"
)

// eventRecord is an event as the schemas have it. Properties differ from event to event, so they are JSON.
type eventRecord struct {
	EventID     string         `json:"eventId"`
	EventName   string         `json:"eventName"`
	Timestamp   string         `json:"timestamp"`
	ReceivedAt  string         `json:"receivedAt"`
	UserID      *string        `json:"userId"`
	AnonymousID *string        `json:"anonymousId"`
	Person      *string        `json:"person"`
	Source      *string        `json:"source"`
	Properties  jsontext.Value `json:"properties"`
	Context     jsontext.Value `json:"context"`
}

// encoder writes events for consumers with a schema registry.
type encoder struct {
	id     int   // of the schema
	index  []int // of the message in the schema; only for Protobuf
	append func(dst []byte, e *eventRecord) ([]byte, error)
}

func newRegistry(to *Address, dial Dial) (*sr.Client, error) {
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.DialContext = dial
	registry, err := sr.NewClient(sr.URLs(to.Registry), sr.HTTPClient(&http.Client{Transport: transport, Timeout: connectTimeout}))
	if err != nil {
		return nil, fmt.Errorf("use the schema registry: %w", err)
	}
	return registry, nil
}

// newEncoder registers the schema of events.
func newEncoder(ctx context.Context, to *Address, dial Dial) (*encoder, error) {
	registry, err := newRegistry(to, dial)
	if err != nil {
		return nil, err
	}
	schema := sr.Schema{Schema: avroSchema, Type: sr.TypeAvro}
	e := &encoder{}
	if to.Schema == Protobuf {
		schema = sr.Schema{Schema: protobufSchema, Type: sr.TypeProtobuf}
		e.index = []int{0}
		e.append = appendProtobuf
	} else if e.append, err = newAvroAppender(); err != nil {
		return nil, err
	}
	registered, err := registry.CreateSchema(ctx, to.Topic+"-value", schema)
	if err != nil {
		return nil, fmt.Errorf("register the schema of events: %w", err)
	}
	e.id = registered.ID
	return e, nil
}

// encode translates an event from JSON. The record begins with the ID of the schema, as Confluent's clients expect it.
func (e *encoder) encode(event []byte) ([]byte, error) {
	record := eventRecord{Properties: jsontext.Value("{}"), Context: jsontext.Value("{}")}
	if err := json.Unmarshal(event, &record, jsontext.AllowInvalidUTF8(true)); err != nil {
		return nil, fmt.Errorf("encode an event for the registry: %w", err)
	}
	out, err := new(sr.ConfluentHeader).AppendEncode(nil, e.id, e.index)
	if err == nil {
		out, err = e.append(out, &record)
	}
	if err != nil {
		return nil, fmt.Errorf("encode an event for the registry: %w", err)
	}
	return out, nil
}
