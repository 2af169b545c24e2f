package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"spoor/engine"
	"spoor/engine/event"
	"spoor/engine/objstore"
	"spoor/server/archive/parquet"
)

// compared is a day's files compared with a view.
type compared struct {
	files   []comparedFile // as in the manifest
	names   eventNames
	fresh   int64 // events that are in no file
	expired bool  // whether something is beyond the retention time
	all     sum   // of the view
}

type comparedFile struct {
	dirty      bool  // whether it must be written again
	unreadable bool  // whether it is damaged or missing; its events count as fresh
	left       int64 // its events that are in the view
}

// eventNames numbers the eventNames of a day.
type eventNames struct {
	numbers map[string]uint32
	list    []namedEvents
}

// namedEvents are the events of a day with one name.
type namedEvents struct {
	expires bool   // whether they are beyond the retention time
	count   uint64 // in the view
	// files has the file of each event in the view, or inStore if it is in none. The order is that of Source.Rows.
	files []int32
}

// fileFinder tells which file each event of the view is in.
type fileFinder struct {
	names *eventNames
	read  []int // by name
}

// finder returns a fileFinder for one reading of the day, or of all its events with some names.
func (c *compared) finder() *fileFinder {
	return &fileFinder{names: &c.names, read: make([]int, len(c.names.list))}
}

// next returns the file of the next event, or inStore.
func (f *fileFinder) next(row *event.Row) int32 {
	name := f.names.numbers[string(row.Name)]
	f.read[name]++
	return f.names.list[name].files[f.read[name]-1]
}

// comparison is the state of compare.
type comparison struct {
	*compared
	archive *Archive
	view    *engine.View
	day     int32
	have    *Day
	events  *eventsByID
	columns map[string]bool // that the events of the view can have
	// mayErase: the view has deletions that the files do not have.
	mayErase bool
}

// compare reads the files of a day, and then the events of the view. It needs 4 bytes of memory and 80 bytes of disk for each event.
func (t *Archive) compare(ctx context.Context, view *engine.View, day int32) (*compared, error) {
	have := &t.days[day].Day
	rows, err := rowsOf(view, day)
	if err != nil {
		return nil, err
	}
	c := &comparison{
		compared: &compared{files: make([]comparedFile, len(have.Files)), names: eventNames{numbers: map[string]uint32{}}},
		archive:  t, view: view, day: day, have: have, events: t.shop.newEventsByID(have.Rows + rows),
		mayErase: view.Erasures() > max(have.Erasures, t.erased.Erasures) && view.AppliedIndex >= have.Through,
	}
	defer c.events.drop()
	if c.columns, err = columnsOf(view, day); err != nil {
		return nil, err
	}
	for i := range have.Files {
		if err := c.addFile(ctx, i); err != nil {
			return nil, err
		}
	}
	if err := c.addView(ctx); err != nil {
		return nil, err
	}
	return c.compared, c.events.each(ctx, c.match)
}

// columnsOf returns the names of the columns that files of a day can have.
func columnsOf(view *engine.View, day int32) (map[string]bool, error) {
	paths, err := pathsOf(view, day)
	columns := map[string]bool{parquet.BelongsToColumn: true}
	for _, c := range parquet.FixedColumns() {
		columns[c.Name] = true
	}
	for p := range paths {
		columns[p.Column()] = true
	}
	return columns, err
}

func (c *comparison) numberOf(name []byte) uint32 {
	number, ok := c.names.numbers[string(name)]
	if !ok {
		number = uint32(len(c.names.list))
		c.names.numbers[string(name)] = number
		c.names.list = append(c.names.list, namedEvents{expires: c.view.Expired(string(name), c.day)})
	}
	return number
}

func (c *comparison) addFile(ctx context.Context, i int) error {
	size, keys := c.have.Files[i].Bytes, c.archive.opts.Keys.Parquet()
	err := c.archive.download(ctx, &c.have.Files[i], func(content io.ReaderAt) error {
		columns, err := keys.Columns(content, size)
		if err != nil {
			return err
		}
		// Files share their columns, so the name of a deleted property is also in those that never had a value for it.
		c.files[i].dirty = slices.ContainsFunc(columns, func(column parquet.Column) bool { return !c.columns[column.Name] })
		var buf []byte
		return keys.Each(content, size, func(e *parquet.Event) error {
			k := known{id: idOf(e.ID), file: int32(i), name: c.numberOf(e.Name)}
			k.sum, buf = sumOf(e.JSON, e.Source, e.BelongsTo, e.ReceivedAt, buf)
			return c.events.add(k)
		})
	})
	if isUnreadable(err) && c.view.AppliedIndex >= c.have.Through { // the store has all that the file had
		c.archive.opts.Logger.Warn("a file of the archive is damaged or missing; writing its events again", "error", err)
		c.files[i] = comparedFile{dirty: true, unreadable: true}
		return nil
	}
	return err
}

// isUnreadable reports whether an error of eachOf is that of a damaged or missing file.
func isUnreadable(err error) bool {
	return errors.Is(err, ErrDamaged) || errors.Is(err, objstore.ErrMissing)
}

func (c *comparison) addView(ctx context.Context) error {
	err := c.archive.eachRow(ctx, c.view, dayEvents{day: c.day}, func(row *event.Row) error {
		k := known{id: idOf(row.ID), sum: c.all.add(row), file: inStore, name: c.numberOf(row.Name)}
		k.place = c.names.list[k.name].count
		c.names.list[k.name].count++
		return c.events.add(k)
	})
	for i := range c.names.list {
		c.names.list[i].files = make([]int32, c.names.list[i].count)
	}
	return err
}

// match compares the events that have the same id.
func (c *comparison) match(same knownEvents) error {
	archived, stored := same, knownEvents(nil)
	if i := slices.IndexFunc(same, func(k known) bool { return k.file == inStore }); i >= 0 {
		archived, stored = same[:i], same[i:]
	}
	// An event can be deleted and stored again before the deletion reaches the files. Then one copy is left over below.
	if len(archived) > 1 && !c.mayErase {
		return fmt.Errorf("%w: an event of %s is in both %s and %s", ErrDamaged, c.have.Date,
			c.have.Files[archived[0].file].Key, c.have.Files[archived[1].file].Key)
	}
	for _, k := range stored {
		file := inStore
		if len(archived) == 0 {
			c.fresh++
		} else {
			file = archived[0].file
			c.files[file].left++
			c.files[file].dirty = c.files[file].dirty || k.sum != archived[0].sum
		}
		c.names.list[k.name].files[k.place] = file
	}
	if len(stored) > 0 && len(archived) > 0 {
		archived = archived[1:]
	}
	for _, k := range archived {
		expires := c.names.list[k.name].expires
		if !expires && !c.mayErase {
			return ErrOlder
		}
		c.expired = c.expired || expires
		c.files[k.file].dirty = true
	}
	return nil
}
