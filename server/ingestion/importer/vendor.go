package importer

import (
	"bytes"
	"errors"
	"time"

	"github.com/go-json-experiment/json/jsontext"
	"github.com/google/uuid"

	"spoor/server/ingestion/compat"
	"spoor/server/ingestion/compat/amplitude"
	"spoor/server/ingestion/compat/mixpanel"
	"spoor/server/ingestion/compat/posthog"
	"spoor/server/ingestion/compat/segment"
)

// Known are the built-in formats. Where Spoor has endpoints for the SDKs of the product, the records go through
// the same code, so that imported and live events are equal.
var Known = map[string]*Mapping{
	"segment":   {vendor: "segment", read: segment.Import},
	"posthog":   {vendor: "posthog", read: posthog.Import},
	"mixpanel":  {vendor: "mixpanel", read: mixpanel.Import, identity: identityInMixpanel},
	"amplitude": {vendor: "amplitude", read: amplitude.Import},
	"ga4":       {vendor: "ga4", read: readGA4, identity: identityInGA4},
	"plausible": {vendor: "plausible", read: readPlausible, identity: identityInPlausible},
}

// identityInMixpanel is Mapping.identity, for old events that have no $insert_id.
func identityInMixpanel(e compat.Object) []byte { return e.AppendJSON(nil) }

// appendItems appends the event and the identify calls of a vendor's record, one per line, without the
// last newline. skipped is true if the record contains nothing to store.
func (m *Mapping) appendItems(dst, record []byte) (out []byte, skipped bool, err error) {
	b := compat.NewBatch(offline{}, m.vendor)
	defer b.Release()
	if err := m.read(b, withObjects(record)); err != nil {
		var refusal *compat.Refusal
		if _, _, bad := compat.Repair(record); bad != nil {
			err = &recordError{code: bad.Code, message: bad.Message}
		} else if errors.As(err, &refusal) {
			err = &recordError{code: refusal.Code, message: refusal.Message}
		}
		return dst, false, err
	}
	if len(b.Refused) > 0 {
		return dst, false, &recordError{code: b.Refused[0].Code, message: b.Refused[0].Message}
	}
	items, _ := b.Items()
	if items == nil {
		return dst, true, nil
	}
	err = compat.Each(items, func(i int, item []byte) error {
		if i > 0 {
			dst = append(dst, '\n')
		}
		line := jsontext.Value(item)
		if bytes.IndexByte(line, '\n') >= 0 {
			line = line.Clone()
			if err := line.Compact(); err != nil {
				return err
			}
		}
		dst = append(dst, line...)
		return nil
	})
	return dst, false, err
}

// objectColumns are the columns of exports that hold objects.
var objectColumns = map[string]bool{
	"properties": true, "set": true, "set_once": true, // PostHog, Mixpanel
	"event_properties": true, "user_properties": true, "groups": true, "group_properties": true, "plan": true, // Amplitude
	"context": true, "traits": true, // Segment
}

// withObjects replaces JSON in texts by the objects: CSV and Parquet files have no other way to store them.
func withObjects(record []byte) []byte {
	members, err := compat.Split(nil, record)
	if err != nil {
		return record // rejected later
	}
	changed := false
	for i := range members {
		m := &members[i]
		if !objectColumns[string(m.Name)] || m.Value[0] != '"' {
			continue
		}
		if text := compat.String(m.Value); len(text) > 0 && text[0] == '{' {
			if valid, _, bad := compat.Repair(text); bad == nil {
				m.Value, changed = valid, true
			}
		}
	}
	if !changed {
		return record
	}
	return members.AppendJSON(nil)
}

// offline is a compat.BatchHost without a server.
type offline struct{}

func (offline) Reserve(int) (free func(), err error) { return func() {}, nil }

func (offline) Now() time.Time { return time.Now() }

func (offline) NewID() string { return uuid.NewString() }
