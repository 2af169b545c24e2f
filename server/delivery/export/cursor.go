package export

import (
	"net/http"
	"strings"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"spoor/engine/event"
	"spoor/server/core/api"
)

// ReadCursor parses where to continue an export: the last line of NDJSON, or "TIMESTAMP,EVENTID".
// It returns nil if there is none. It uses the decoder for events, so every accepted timestamp has
// the same meaning here.
func ReadCursor(raw jsontext.Value) (*Position, error) {
	switch raw.Kind() {
	case 0, 'n':
		return nil, nil
	case '"':
		var text string
		if err := json.Unmarshal(raw, &text); err != nil {
			return nil, badCursor(err.Error())
		}
		if text == "" {
			return nil, nil
		}
		when, id, ok := strings.Cut(text, ",")
		if !ok || id == "" {
			return nil, badCursor("missing comma between timestamp and eventId")
		}
		line, _ := jsontext.AppendQuote([]byte(`{"eventName":"cursor","userId":"cursor","eventId":`), id)
		line = append(line, `,"timestamp":`...)
		if strings.Trim(when, "-0123456789") == "" {
			line = append(line, when...)
		} else {
			line, _ = jsontext.AppendQuote(line, when)
		}
		return position(append(line, '}'), 0)
	case '{':
		var line struct {
			EventID    string `json:"eventId"`
			ReceivedAt string `json:"receivedAt"`
		}
		if err := json.Unmarshal(raw, &line); err != nil {
			return nil, badCursor(err.Error())
		}
		if line.EventID == "" {
			return nil, badCursor("missing eventId")
		}
		var received int64
		if line.ReceivedAt != "" {
			t, err := time.Parse(time.RFC3339Nano, line.ReceivedAt)
			if err != nil {
				return nil, badCursor("receivedAt is not an RFC 3339 time")
			}
			received = t.UnixMicro()
		}
		return position(raw, received)
	}
	return nil, badCursor("it is neither an object nor a string")
}

// position returns the position of an event. received is used if it has no timestamp.
func position(line []byte, received int64) (*Position, error) {
	d := event.NewDecoder(event.ExportLimits())
	row, rej := d.Add(line, "", func() [16]byte { return [16]byte{} })
	if rej != nil {
		return nil, badCursor(rej.Message)
	}
	b := d.Seal(received)
	return &Position{Time: b.Times[row], EventID: string(b.IDString(nil, row))}, nil
}

func badCursor(why string) error {
	return api.Fail(http.StatusBadRequest, "bad_cursor", `invalid cursor: %.200s; send the last complete line of NDJSON unchanged, or "TIMESTAMP,EVENTID"`, why)
}
