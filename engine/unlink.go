package engine

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"spoor/engine/erasure"
	"spoor/engine/person"
	"spoor/engine/query/scan"
	"spoor/index"
	"spoor/segment"
)

// unlink separates devices from a user. The rows of the user, which name one person, are stored again with
// their new persons; the old ones are deleted. before is a view of the store before the entry. The caller
// holds DB.erasures and DB.mem.
func (db *DB) unlink(index uint64, r *erasure.Request, before *View) (*erasure.Record, error) {
	x := db.state().identity
	x.Lock()
	unlinked, known := x.Unlink([]byte(r.User), anonymousID(r))
	db.state().traits.At(index)
	if known {
		db.state().traits.Join(unlinked.From, unlinked.Next)
	}
	x.Unlock()
	if !known {
		return erasure.NewRecord(r, index, false, 0, nil), nil
	}
	unlinked.KeepsAnyUser = r.Version < erasure.DeviceVersion
	rows, err := db.regrouped(before, &unlinked)
	if err != nil {
		return nil, fmt.Errorf("unlink devices: %w", err)
	}
	if rows != nil {
		db.mem.active.addSegment(rows, index)
		// No manifest may cover the entry without these rows.
		db.rotate()
	}
	return erasure.NewRecord(r, index, true, unlinked.Devices, unlinked.Persons), nil
}

// regrouped returns the rows of an unlinked user with their new persons, or nil if there are none.
func (db *DB) regrouped(before *View, unlinked *person.Unlinked) (*segment.Reader, error) {
	g := &regrouping{x: db.state().identity, unlinked: unlinked, from: index.NewPersons(unlinked.Persons)}
	worker := scan.NewWorker(scan.Persons{}, before.Identity)
	var sources []rowSource
	for _, r := range before.Segments {
		source := newSegmentSource(r, nil, piece{}, func(s *segment.Section) (*erasure.Drop, error) {
			if s.Erased() {
				return &erasure.Drop{Forgotten: true}, nil
			}
			return before.erased.set.Drop(s, before.erased.files[r], worker)
		})
		source.regroup = g
		sources = append(sources, source)
	}
	return buildInMemory(sources, g.x, g.x.Snapshot())
}

// regrouping gives the rows of an unlinked user their new persons.
type regrouping struct {
	x        *person.Graph
	unlinked *person.Unlinked
	from     *index.Persons // whose rows are taken
}

// spans returns the persons on a day whose rows are taken.
func (g *regrouping) spans(r *segment.Reader, day int32) (spans []scan.Persons, err error) {
	persons, err := r.Persons(day)
	if err != nil {
		return nil, err
	}
	persons.And(g.from).Each(func(p uint32) { spans = append(spans, scan.Persons{Lo: p, Hi: p + 1}) })
	return spans, nil
}

// persons returns the new persons of rows of a section, starting at row from.
func (g *regrouping) persons(s *segment.Section, keys []uint64, from int, x *segment.Scratch) ([]uint32, error) {
	out := make([]uint32, len(keys))
	err := g.each(s, keys, from, x, func(i int, person uint32, _ bool) { out[i] = person })
	return out, err
}

func (g *regrouping) each(s *segment.Section, keys []uint64, from int, x *segment.Scratch,
	f func(i int, person uint32, moves bool),
) error {
	users := make([]uint32, len(keys))
	anons := make([]uint32, len(keys))
	if err := s.Users(users, from, from+len(keys), x); err != nil {
		return err
	}
	if err := s.Anons(anons, from, from+len(keys), x); err != nil {
		return err
	}
	g.x.RLock()
	defer g.x.RUnlock()
	for i, key := range keys {
		person, moves := g.x.Regrouped(g.unlinked, segment.KeyPerson(key), users[i], anons[i])
		f(i, person, moves)
	}
	return nil
}

// MaxUnlinkedEvents is the maximum number of events of a user who can be unlinked: all of them are stored
// again at once.
const MaxUnlinkedEvents = 1_000_000

// previewUnlink counts what an unlink request would do.
func previewUnlink(ctx context.Context, v *View, r *erasure.Request) (out ErasurePreview, err error) {
	plan, known := v.Identity.x.PlanUnlink([]byte(r.User), anonymousID(r))
	if !known {
		return out, nil
	}
	out.Known = true
	out.Devices = plan.Devices
	g := &regrouping{x: v.Identity.x, unlinked: &plan, from: index.NewPersons(plan.Persons)}
	var x segment.Scratch
	for _, reader := range v.Segments {
		sections := reader.Sections()
		for i := range sections {
			if err := ctx.Err(); err != nil {
				return out, err
			}
			if err := g.count(v, &sections[i], &x, &out); err != nil {
				return out, err
			}
		}
	}
	return out, nil
}

func (g *regrouping) count(v *View, s *segment.Section, x *segment.Scratch, out *ErasurePreview) error {
	persons, err := s.Persons()
	if err != nil || s.Erased() || !persons.Intersects(g.from) {
		return err
	}
	left, n, err := v.Left(s)
	if err != nil || n == 0 {
		return err
	}
	left = slices.Clone(left)
	persons.And(g.from).Each(func(p uint32) {
		if err == nil {
			err = g.countOf(p, s, left, x, out)
		}
	})
	return err
}

func (g *regrouping) countOf(person uint32, s *segment.Section, left scan.Bits, x *segment.Scratch,
	out *ErasurePreview,
) error {
	from, to, err := s.RowsOf(uint64(person), uint64(person)+1, x)
	if err != nil {
		return err
	}
	keys := make([]uint64, to-from)
	if err := s.Keys(keys, from, to, x); err != nil {
		return err
	}
	return g.each(s, keys, from, x, func(i int, _ uint32, moves bool) {
		if left != nil && !left.Has(from+i) {
			return
		}
		out.StoredAgain++
		if moves {
			out.Events++
		}
	})
}

func anonymousID(r *erasure.Request) []byte {
	if r.AnonymousID == "" {
		return nil
	}
	return []byte(r.AnonymousID)
}

// coldRetryPause is the time between two attempts to read offloaded events.
const coldRetryPause = time.Second

// awaitCold waits until the events of a user can be read, if some may be in object storage.
func (db *DB) awaitCold(v *View, r *erasure.Request) error {
	if !slices.ContainsFunc(v.files.files, (*file).isCold) {
		return nil
	}
	plan, known := v.Identity.x.PlanUnlink([]byte(r.User), anonymousID(r))
	for known {
		_, err := db.regrouped(v, &plan)
		if err == nil {
			break
		}
		if errors.Is(err, segment.ErrCorrupt) { // waiting does not help
			return err
		}
		db.log.Warn("unlink waits for object storage", "error", err)
		select {
		case <-db.run.ctx.Done():
			return err
		case <-time.After(coldRetryPause):
		}
	}
	return nil
}
