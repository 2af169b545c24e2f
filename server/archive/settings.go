package archive

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/klauspost/compress/zstd"

	"spoor/engine/deadletter"
	"spoor/engine/objstore"
	"spoor/server/archive/metadata"
	"spoor/server/core/store"
)

// deadLettersEvery is how often the file of dead letters is written if nothing was deleted, because it
// is always written as a whole. Everything else is small and checked in every round: after a
// deletion, a restored store must reject the deleted user.
const deadLettersEvery = time.Hour

// Governance names the files with the settings for a restored store. See package metadata for their
// content.
type Governance struct {
	Version       int                `json:"version"`
	Documents     Part               `json:"documents"`
	Refused       Part               `json:"refused"`
	DeadLetters   Part               `json:"letters"`          // compressed with zstd
	Deleted       Part               `json:"deleted,omitzero"` // eventIds; absent until something is deleted
	Retention     metadata.Retention `json:"retention"`
	Through       uint64             `json:"through"`
	Erasures      uint64             `json:"erasures"`
	At            string             `json:"at"`
	DeadLettersAt string             `json:"lettersAt"`
}

// Part is a file of Governance or of a derived table.
type Part struct {
	Key    string `json:"key"`
	Rows   int64  `json:"rows"` // for refused: number of ids
	Bytes  int64  `json:"bytes"`
	SHA256 string `json:"sha256"`
}

// governed is what was last written, and for which state of the store.
type governed struct {
	Governance
	version string // of the object
	// State of the store when it was written.
	documents   uint64
	refused     int
	deadLetters uint64
	retention   string
	known       bool
}

// ReadGovernance returns the settings files of an archive, or nil.
func ReadGovernance(ctx context.Context, store objstore.Store) (*Governance, error) {
	g := &Governance{}
	if _, found, err := ReadJSON(ctx, store, governanceKey, g); err != nil || !found {
		return nil, err
	}
	return g, nil
}

// OpenPart reads and verifies a file of Governance and calls f with its lines.
func OpenPart(ctx context.Context, store objstore.Store, p *Part, of string, keys *Keys, f func(line []byte) error) error {
	if p.Bytes > maxPartBytes {
		return fmt.Errorf("read %s: it has %d bytes, the limit is %d", p.Key, p.Bytes, int64(maxPartBytes))
	}
	var b bytes.Buffer
	if err := Fetch(ctx, store, p.Key, p.Bytes, p.SHA256, &b); err != nil {
		return err
	}
	in, err := keys.open(b.Bytes())
	if err != nil {
		return fmt.Errorf("read %s: %w", p.Key, err)
	}
	if of == metadata.OfDeadLetters {
		z, err := zstd.NewReader(in, zstd.WithDecoderMaxMemory(partWindow), zstd.WithDecoderConcurrency(1))
		if err != nil {
			return fmt.Errorf("read %s: %w", p.Key, err)
		}
		defer z.Close()
		in = z
	}
	if err := metadata.Each(in, of, f); err != nil {
		return fmt.Errorf("read %s: %w", p.Key, err)
	}
	return nil
}

const (
	maxPartBytes = 2 << 30
	partWindow   = 64 << 20 // maximum window size for decompression, in bytes
)

// writeGovernance writes changed settings.
func (t *Archive) writeGovernance(ctx context.Context, erasing bool) error {
	if t.opts.Settings == nil {
		return nil
	}
	view, err := t.events.View() // later reads see at least this state
	if err != nil {
		return err
	}
	through, erasures := view.AppliedIndex, view.Erasures()
	view.Release()
	if err := t.writeGoverned(ctx, t.opts.Settings, through, erasures, erasing); err != nil {
		return fmt.Errorf("write settings to the archive: %w", err)
	}
	return nil
}

func (t *Archive) writeGoverned(ctx context.Context, from *store.Store, through, erasures uint64, erasing bool) error {
	have := &t.governed
	if have.Through > through {
		return fmt.Errorf("it has log index %d, but the store has %d: %w", have.Through, through, ErrOlder)
	}
	now := t.opts.Now()
	next := governed{
		Governance: have.Governance, version: have.version, known: true, documents: from.Documents.Index(),
		refused: from.DB.RefusedCount(), deadLetters: have.deadLetters, retention: have.retention,
	}
	rules, cutoffs, err := from.DB.Retention()
	if err != nil {
		return err
	}
	next.Retention = metadata.Retention{Rules: rules, Cutoffs: cutoffs}
	next.retention = fmt.Sprint(rules, cutoffs)
	all := erasing || !have.known || have.Erasures != erasures
	at, err := time.Parse(time.RFC3339, have.DeadLettersAt)
	mayDeadLetters := all || err != nil || now.Sub(at) >= deadLettersEvery || now.Before(at)
	if mayDeadLetters {
		next.deadLetters = sumOfDeadLetters(from.DB.DeadLetters())
	}
	changed := all || next.documents != have.documents || next.refused != have.refused ||
		next.retention != have.retention
	if changed {
		if next.Documents, err = t.part(ctx, "documents-", ".ndjson", func(w io.Writer) (int64, error) {
			docs, err := from.Documents.Archive(t.opts.Keys != nil)
			if err != nil {
				return 0, err
			}
			return metadata.WriteDocuments(w, docs)
		}, have.Documents); err != nil {
			return err
		}
		if next.Refused, err = t.part(ctx, "refused-", ".ndjson", func(w io.Writer) (int64, error) {
			return metadata.WriteRefused(w, from.DB.Refusals())
		}, have.Refused); err != nil {
			return err
		}
	}
	if mayDeadLetters && (all || next.deadLetters != have.deadLetters) {
		if next.DeadLetters, err = t.part(ctx, "letters-", ".ndjson.zst", func(w io.Writer) (rows int64, err error) {
			z, err := zstd.NewWriter(w, zstd.WithEncoderConcurrency(1))
			if err != nil {
				return 0, err
			}
			rows, err = metadata.WriteDeadLetters(z, from.DB.DeadLetters())
			return rows, errors.Join(err, z.Close())
		}, have.DeadLetters); err != nil {
			return err
		}
		next.DeadLettersAt, changed = stamp(now), true
	}
	if erasures != 0 && (erasing || have.Deleted.Key == "") { // when events leave their files
		if next.Deleted, err = t.part(ctx, "deleted-", ".ndjson", func(w io.Writer) (int64, error) {
			return t.writeDeletedIDs(ctx, w)
		}, have.Deleted); err != nil {
			return err
		}
		changed = true
	}
	if !changed {
		return nil
	}
	same := have.version != "" && next.Documents == have.Documents && next.Refused == have.Refused &&
		next.DeadLetters == have.DeadLetters && next.Deleted == have.Deleted &&
		next.Erasures == erasures && fmt.Sprint(next.Retention) == fmt.Sprint(have.Retention)
	if same {
		*have = next
		return nil
	}
	next.Version = ManifestVersion
	next.Through = through
	next.Erasures = erasures
	next.At = stamp(now)
	old := []string{have.Documents.Key, have.Refused.Key, have.DeadLetters.Key, have.Deleted.Key}
	if next.version, err = ReplaceJSON(ctx, t.store, governanceKey, next.Governance, have.version); err != nil {
		t.days = nil
		return err
	}
	*have = next
	for _, key := range old {
		if key != "" && !next.names(key) {
			if err := t.store.Remove(ctx, key); err != nil {
				t.swept = time.Time{} // let the next sweep remove leftovers
				return err
			}
		}
	}
	return nil
}

func sumOfDeadLetters(deadLetters *deadletter.Store) (sum uint64) {
	deadLetters.EachSum(func(s uint64) { sum = sum*31 + s })
	return sum
}

func (g *Governance) names(key string) bool {
	return key != "" && slices.Contains([]string{g.Documents.Key, g.Refused.Key, g.DeadLetters.Key, g.Deleted.Key}, key)
}

// part writes a file of Governance unless it is unchanged.
func (t *Archive) part(ctx context.Context, name, suffix string, write func(io.Writer) (int64, error),
	have Part,
) (p Part, err error) {
	file, err := t.shop.write(write)
	if err != nil {
		return p, err
	}
	defer file.drop()
	plainSum, err := hex.DecodeString(file.SHA256)
	if err != nil {
		return p, err
	}
	stored, size, err := t.opts.Keys.seal(file.content, file.Bytes, plainSum)
	if err != nil {
		return p, err
	}
	h := newHash()
	if _, err := io.Copy(h, io.NewSectionReader(stored, 0, size)); err != nil {
		return p, err
	}
	p = Part{Rows: file.Rows, Bytes: size, SHA256: string(hexSum(h))}
	p.Key = governanceDir + name + p.SHA256[:shaInName] + suffix
	if p == have {
		return p, nil
	}
	return p, Upload(ctx, t.store, p, stored, nil)
}

// governsAlready checks that a store that adopts another one's archive also rejects the ids that
// the other one rejected. Otherwise they would be lost.
func (t *Archive) governsAlready(ctx context.Context) error {
	g, err := ReadGovernance(ctx, t.store)
	if err != nil || g == nil || g.Refused.Rows == 0 || t.opts.Settings == nil {
		return err
	}
	known := t.refusedIDs()
	missing := 0
	err = OpenPart(ctx, t.store, &g.Refused, metadata.OfRefused, t.opts.Keys, func(b []byte) error {
		l, err := metadata.Read(b)
		if err != nil || l.Refused == nil {
			return errors.Join(err, metadata.ErrLine)
		}
		r, err := l.Refused.Refusals()
		for _, h := range r.Hashes {
			if !known[string(r.Secret)][h] {
				missing++
			}
		}
		return err
	})
	if err == nil && missing > 0 {
		err = fmt.Errorf("%d deleted ids would be accepted again, because this store does not know them; restore the archive into it first (spoor replay), or allow them afterwards", missing)
	}
	return err
}
