package exports

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"spoor/engine/objstore"
	"spoor/server/archive"
)

// Month is the manifest of a month's files. It is replaced atomically, and only by a writer that
// has read the current version.
type Month struct {
	Version int    `json:"version"`
	Name    string `json:"name"`  // name of the export
	Month   string `json:"month"` // 2026-05
	Parts   []Part `json:"parts"` // sorted by period
}

// Part is the file of a period.
type Part struct {
	Period string `json:"period"`
	From   string `json:"from"`
	To     string `json:"to"`
	Key    string `json:"key"`
	Rows   int64  `json:"rows"`
	Bytes  int64  `json:"bytes"`
	SHA256 string `json:"sha256"`
	// Erasures is the log index of the last deletion applied to the file.
	Erasures uint64 `json:"erasures"`
	// Expired is a hash of the events of the period that had expired when the file was written; "" for none.
	Expired string `json:"expired,omitempty"`
	// Stored is the number of all events that the store had in the period shortly before; only with Definition.Late.
	Stored  int64  `json:"stored,omitzero"`
	Written string `json:"written"`
}

// month is a manifest in the store.
type month struct {
	Month
	version string
}

// search returns where the part of a period is, or belongs.
func (m *month) search(period string) (i int, found bool) {
	return slices.BinarySearchFunc(m.Parts, period, func(p Part, period string) int { return strings.Compare(p.Period, period) })
}

func (m *month) has(period string) bool {
	_, found := m.search(period)
	return found
}

// with returns a copy of the manifest with a part.
func (m *month) with(p Part) Month {
	next := m.Month
	next.Parts = slices.Clone(m.Parts)
	if i, there := m.search(p.Period); there {
		next.Parts[i] = p
	} else {
		next.Parts = slices.Insert(next.Parts, i, p)
	}
	return next
}

func monthOf(period string) string { return period[:len("2026-05")] }

func manifestKey(name, m string) string { return manifestsDir + name + "/" + m + ".json" }

// readMonths reads the manifests of an export.
func readMonths(ctx context.Context, store objstore.Store, name string) (map[string]*month, error) {
	out := map[string]*month{}
	err := store.List(ctx, manifestsDir+name+"/", func(o objstore.Object) error {
		m := &month{}
		var found bool
		var err error
		if m.version, found, err = archive.ReadJSON(ctx, store, o.Key, &m.Month); err != nil || !found {
			return err
		}
		if m.Name != name || manifestKey(name, m.Month.Month) != o.Key ||
			slices.ContainsFunc(m.Parts, func(p Part) bool { return !strings.HasPrefix(p.Period, m.Month.Month+"-") }) {
			return fmt.Errorf("read %s: it belongs to another month or export", o.Key)
		}
		out[m.Month.Month] = m
		return nil
	})
	return out, err
}
