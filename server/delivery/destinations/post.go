package destinations

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"net/http"
	"strings"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
	"github.com/google/uuid"

	"spoor/engine/event"
	"spoor/server/delivery/webhook"
)

const (
	maxRequestEvents = 500
	// maxRequestBytes is about the limit of a request, unless a single event is larger. Segment's API takes 500 KB.
	maxRequestBytes = 400 << 10
)

// fitting returns how many of the first events fit into a request.
func fitting(events []*event.Row) int {
	size := 0
	var buf []byte
	for i, e := range events {
		buf = event.AppendJSON(buf[:0], e)
		if size += len(buf); i == maxRequestEvents || size > maxRequestBytes && i > 0 {
			return i
		}
	}
	return len(events)
}

// post sends events once.
func (d *Destinations) post(ctx context.Context, to *Destination, events []*event.Row) error {
	header := http.Header{}
	if to.Type == Segment {
		body, err := segmentBatch(events)
		if err != nil {
			return err
		}
		header.Set("Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(to.Secret+":")))
		return d.client.Post(ctx, segmentURL(to.URL), header, body)
	}
	body := []byte(`{"events":[`)
	for i, e := range events {
		if i > 0 {
			body = append(body, ',')
		}
		body = event.AppendJSON(body, e)
	}
	body = append(body, "]}"...)
	digest := sha256.Sum256(body) // so that a repeated request has the same id
	if err := webhook.Sign(header, to.Secret, "msg_"+hex.EncodeToString(digest[:16]), time.Now(), body); err != nil {
		return err
	}
	return d.client.Post(ctx, to.URL, header, body)
}

// segmentURL adds the path of the API to the address of a server.
func segmentURL(address string) string {
	address = strings.TrimSuffix(address, "/")
	switch {
	case strings.HasSuffix(address, "/batch"):
		return address
	case strings.HasSuffix(address, "/v1"):
		return address + "/batch"
	}
	return address + "/v1/batch"
}

// segmentEvent is a call in a batch of Segment's HTTP tracking API.
type segmentEvent struct {
	Type        string         `json:"type"`
	Event       string         `json:"event"`
	MessageID   string         `json:"messageId"`
	UserID      string         `json:"userId,omitzero"`
	AnonymousID string         `json:"anonymousId,omitzero"`
	Timestamp   string         `json:"timestamp"`
	Properties  jsontext.Value `json:"properties,omitzero"`
	Context     jsontext.Value `json:"context,omitzero"`
}

func segmentBatch(events []*event.Row) ([]byte, error) {
	var batch struct {
		Batch []segmentEvent `json:"batch"`
	}
	for _, e := range events {
		var v struct {
			Properties jsontext.Value `json:"properties"`
			Context    jsontext.Value `json:"context"`
		}
		if err := json.Unmarshal(event.AppendJSON(nil, e), &v, jsontext.AllowInvalidUTF8(true)); err != nil {
			return nil, err
		}
		batch.Batch = append(batch.Batch, segmentEvent{
			Type: "track", Event: string(e.Name), MessageID: string(e.ID), UserID: string(e.UserID), AnonymousID: string(e.AnonymousID),
			Timestamp: time.UnixMicro(e.Time).UTC().Format(time.RFC3339Nano), Properties: v.Properties, Context: v.Context,
		})
	}
	return json.Marshal(batch, jsontext.AllowInvalidUTF8(true))
}

func testEvent(now time.Time) []*event.Row {
	return []*event.Row{{
		ID: []byte("test-" + uuid.NewString()), Name: []byte("spoor_test"), UserID: []byte("spoor-test"), Person: []byte("spoor-test"),
		Time: now.UnixMicro(), ReceivedAt: now.UnixMicro(),
	}}
}
