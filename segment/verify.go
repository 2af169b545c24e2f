package segment

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"sort"
	"strconv"

	"github.com/cespare/xxhash/v2"

	"spoor/index"
	"spoor/internal/grep"
	"spoor/segment/batch"
)

// VerifyReport is the result of Verify.
type VerifyReport struct {
	Name     string `json:"name"`
	Bytes    int64  `json:"bytes"`
	Rows     int    `json:"rows"`
	Sections int    `json:"sections"`
	Columns  int    `json:"columns"`
	// Found lists where a searched text occurs, at most maxFound places.
	Found []string `json:"found,omitempty"`
}

// maxFound limits VerifyReport.Found.
const maxFound = 100

// Verify reads every byte of the file, bypassing the cache. It checks that there are no gaps
// between regions, all checksums match, every column decodes, keys are sorted, timelines, person
// sets and value counts agree with the data, and that no id is missing in the filter or occurs
// twice in events of the same day that were received on the same day. It also searches for strings in
// all stored data: values, ids, event names and column names. Numbers are searched in their written
// form. It returns the first problem with its section and column.
func (r *Reader) Verify(ctx context.Context, strs ...string) (*VerifyReport, error) {
	fresh, err := Open(r.src, r.size, r.name, nil)
	if err != nil {
		return nil, err
	}
	v := &verifier{r: fresh, report: &VerifyReport{
		Name: r.name, Bytes: r.size, Rows: fresh.rows,
		Sections: len(fresh.sections),
	}}
	for _, str := range strs {
		if str != "" {
			v.wanted = append(v.wanted, []byte(str))
		}
	}
	if err := v.run(ctx); err != nil {
		return v.report, fmt.Errorf("verify segment %s: %w", r.name, err)
	}
	return v.report, nil
}

type verifier struct {
	r       *Reader
	x       Scratch
	values  Values
	wanted  [][]byte
	str     []byte // of a number or id to search
	report  *VerifyReport
	regions []ref
}

func (v *verifier) run(ctx context.Context) error {
	for i := range v.r.sections {
		if err := ctx.Err(); err != nil {
			return err
		}
		s := &v.r.sections[i]
		if err := v.section(s); err != nil {
			return fmt.Errorf("section %s of day %d: %w", s.name, s.day, err)
		}
	}
	for i := range v.r.days {
		if err := v.day(&v.r.days[i]); err != nil {
			return fmt.Errorf("day %d: %w", v.r.days[i].day, err)
		}
	}
	for _, path := range v.r.paths {
		v.look([]byte(path), "name of a column")
	}
	for k, d := range v.r.dicts {
		v.regions = append(v.regions, d.ref)
		dict, err := v.r.dict(k.path, k.kind)
		if err != nil {
			return err
		}
		for i := range dict.Len() {
			v.look(dict.At(i), "dictionary of %s", v.r.pathName(k))
		}
	}
	if err := v.ids(); err != nil {
		return fmt.Errorf("ids: %w", err)
	}
	return v.tiles()
}

// pathName returns the path of a dictionary.
func (r *Reader) pathName(k dictKey) string {
	if int(k.path) < len(r.paths) && r.paths[k.path] != "" {
		return r.paths[k.path]
	}
	return k.kind.String()
}

// look records the position of a searched text.
func (v *verifier) look(str []byte, format string, args ...any) {
	for _, w := range v.wanted {
		if len(v.report.Found) < maxFound && grep.Contains(str, w) {
			v.report.Found = append(v.report.Found, fmt.Sprintf(format, args...)+fmt.Sprintf(": %q", w))
		}
	}
}

// pages records the pages of a column.
func (v *verifier) pages(c *column) {
	off := c.off
	for _, size := range c.pages {
		v.regions = append(v.regions, ref{off: off, len: size})
		off += uint64(size)
	}
}

func (v *verifier) section(s *Section) error {
	d, err := s.directory()
	if err != nil {
		return err
	}
	v.regions = append(v.regions, s.dirRef, s.personsRef)
	v.look([]byte(s.name), "name of an event, day %d", s.day)
	keys := make([]uint64, s.rows)
	if err := s.Keys(keys, 0, s.rows, &v.x); err != nil {
		return err
	}
	var persons []uint32
	for i, k := range keys {
		if i > 0 && k < keys[i-1] {
			return corrupt("the keys of rows %d and %d are not sorted", i-1, i)
		}
		if t := KeyTime(k, s.day); t < s.minTime || t > s.maxTime {
			return corrupt("the time of row %d is outside the section's bounds", i)
		}
		if i%blockRows == 0 && d.firstKeys[i/blockRows] != k {
			return corrupt("the index of block %d has a different key", i/blockRows)
		}
		if p := KeyPerson(k); len(persons) == 0 || persons[len(persons)-1] != p {
			persons = append(persons, p)
		}
	}
	set, err := s.Persons()
	if err != nil {
		return err
	}
	if len(persons) != s.distinct || !set.Equal(index.NewPersons(persons)) {
		return corrupt("the set of persons does not match the keys")
	}
	var columns []Column
	for i := range d.columns {
		columns = append(columns, Column{s, &d.columns[i]})
	}
	if d.sharedRef.len > 0 {
		v.regions = append(v.regions, d.sharedRef)
	}
	if columns, err = s.appendShared(columns, d, 0, maxNames); err != nil {
		return err
	}
	for i, c := range columns {
		v.pages(c.c)
		v.report.Columns++
		if err := v.column(s, c); err != nil {
			return fmt.Errorf("column %d (%s): %w", i, v.r.pathName(dictKey{c.c.path, c.c.kind}), err)
		}
	}
	return nil
}

// column decodes a column and counts its values.
func (v *verifier) column(s *Section, c Column) error {
	switch {
	case c.c.kind == kindKeys:
		return nil
	case c.c.kind == kindReceived:
		return s.Received(make([]int64, s.rows), 0, s.rows, &v.x)
	case c.IsShared() && v.r.isShared[c.c.path] == 0:
		return corrupt("the footer does not list it as shared")
	}
	if err := c.Read(&v.values, 0, s.rows, &v.x); err != nil {
		return err
	}
	if present := len(v.values.Rows); present != c.c.present {
		return corrupt("%d rows have a value, but the directory says %d", present, c.c.present)
	}
	for i, bits := range v.values.Bits {
		n := math.Float64frombits(bits)
		switch {
		case c.c.form == formNumbers && (n < c.c.min || n > c.c.max):
			return corrupt("%v is outside the column's bounds", n)
		case len(v.wanted) == 0:
			continue
		case c.c.form == formNumbers:
			v.str = strconv.AppendFloat(v.str[:0], n, 'f', -1, 64)
		case c.c.form == formInts:
			v.str = strconv.AppendInt(v.str[:0], int64(bits), 10)
		case c.c.form == formPlain:
			v.str = append(v.str[:0], v.values.Text(i)...)
		default:
			continue
		}
		v.look(v.str, "%s of %s, day %d", c.Path(), s.name, s.day)
	}
	if has := &c.c.values; len(has.codes) > 0 {
		var t tally
		if _, found := t.count(v.x.dense.codes); !slices.Equal(has.codes, found.codes) || !slices.Equal(has.rows, found.rows) {
			return corrupt("the value counts in the directory do not match the codes")
		}
	}
	return nil
}

// day compares the timeline and the persons of a day with its sections.
func (v *verifier) day(d *dayDir) error {
	v.pages(&d.timeline)
	v.regions = append(v.regions, d.persons)
	sections := v.r.sections[d.from:d.to]
	keys := make([][]uint64, len(sections))
	var sets []*index.Persons
	for i := range sections {
		keys[i] = make([]uint64, sections[i].rows)
		if err := sections[i].Keys(keys[i], 0, len(keys[i]), &v.x); err != nil {
			return err
		}
		set, err := sections[i].Persons()
		if err != nil {
			return err
		}
		if !sections[i].Erased() {
			sets = append(sets, set)
		}
	}
	set, err := v.r.Persons(d.day)
	if err != nil {
		return err
	}
	if !set.Equal(index.Union(sets...)) {
		return corrupt("the set of persons does not match the sections")
	}
	line := make([]uint32, d.timeline.present)
	if err := v.r.Timeline(d.day, line, 0, len(line), &v.x); err != nil {
		return err
	}
	last := uint64(0)
	for i, s := range line {
		if len(keys[s]) == 0 || keys[s][0] < last {
			return corrupt("the timeline is not sorted at event %d", i)
		}
		last, keys[s] = keys[s][0], keys[s][1:]
	}
	return nil
}

// ids checks that no id occurs twice (see twice) and that the filter contains all of them.
func (v *verifier) ids() error {
	b, err := v.r.region(v.r.filter)
	if err != nil {
		return err
	}
	v.regions = append(v.regions, v.r.filter)
	filter, err := index.ParseBloom(b)
	if err != nil {
		return corrupt("filter: %v", err)
	}
	for i := range v.r.ids {
		v.regions = append(v.regions, v.r.ids[i].place)
		for _, p := range v.r.ids[i].pages {
			v.regions = append(v.regions, p.ref)
		}
	}
	all, err := v.r.IDs(0, v.r.rows)
	if err != nil {
		return err
	}
	seen := make(map[batch.ID]int, v.r.rows) // 1 + row
	strs := map[string]int{}
	for i, id := range all.IDs {
		isString := all.Strings != nil && all.Strings[i] != nil
		if isString {
			id = batch.ID{Lo: xxhash.Sum64(all.Strings[i])}
		}
		if !filter.Has(id.Hash(isString)) {
			return corrupt("the filter does not contain the id of row %d", i)
		}
		before := seen[id]
		if isString {
			before = strs[string(all.Strings[i])]
			strs[string(all.Strings[i])] = i + 1
		} else {
			seen[id] = i + 1
		}
		if before > 0 {
			if err := v.twice(before-1, i); err != nil {
				return err
			}
		}
		if len(v.wanted) > 0 {
			v.str = all.AppendText(v.str[:0], i)
			v.look(v.str, "id of row %d", i)
		}
	}
	return nil
}

// twice checks two rows with the same id. The engine stores an id again after it has forgotten the
// first one, so they must have different days or days of receipt.
func (v *verifier) twice(a, b int) error {
	moment := func(row int) (day, received int32, err error) {
		i := sort.Search(len(v.r.sections), func(i int) bool { return v.r.sections[i].first > row }) - 1
		s := &v.r.sections[i]
		at, err := s.ReceivedAt(row - s.first)
		return s.day, Day(at), err
	}
	dayA, receivedA, err := moment(a)
	if err != nil {
		return err
	}
	dayB, receivedB, err := moment(b)
	if err == nil && dayA == dayB && receivedA == receivedB {
		err = corrupt("the id of row %d occurs twice", b)
	}
	return err
}

// tiles checks that the regions fill the file from the header to the trailer.
func (v *verifier) tiles() error {
	slices.SortFunc(v.regions, func(a, b ref) int { return cmp.Compare(a.off, b.off) })
	at := uint64(headerSize)
	for _, r := range v.regions {
		if r.off != at {
			return corrupt("%d bytes at %d are unused or used twice", int64(r.off-at), at)
		}
		at += uint64(r.len)
	}
	if footer := uint64(v.r.size) - trailerSize - uint64(v.r.footerLen); at != footer {
		return corrupt("the regions end at %d, but the footer starts at %d", at, footer)
	}
	return nil
}

// Part is what a part of the file's bytes is used for.
type Part struct {
	Name  string
	Bytes int64
}

// Parts accounts for all bytes of the file, in no particular order. Columns are named by path and
// kind and include their dictionaries. Only directories are read.
func (r *Reader) Parts() ([]Part, error) {
	bytes := map[string]int64{
		"directories":   headerSize + trailerSize + int64(r.footerLen),
		"filter of ids": int64(r.filter.len),
	}
	pages := func(name string, c *column) {
		for _, size := range c.pages {
			bytes[name] += int64(size)
		}
	}
	for i := range r.sections {
		s := &r.sections[i]
		d, err := s.directory()
		if err != nil {
			return nil, err
		}
		bytes["directories"] += int64(s.dirRef.len)
		bytes["sets of persons"] += int64(s.personsRef.len)
		if d.sharedRef.len > 0 {
			bytes["shared columns"] += int64(d.sharedRef.len)
		}
		for j := range d.columns {
			pages(r.partName(dictKey{d.columns[j].path, d.columns[j].kind}), &d.columns[j])
		}
	}
	for i := range r.days {
		pages("timeline", &r.days[i].timeline)
		bytes["sets of persons"] += int64(r.days[i].persons.len)
	}
	for k, ref := range r.dicts {
		bytes[r.partName(k)] += int64(ref.len)
	}
	for i := range r.ids {
		bytes["places of ids"] += int64(r.ids[i].place.len)
		for _, p := range r.ids[i].pages {
			bytes["ids"] += int64(p.ref.len)
		}
	}
	out := make([]Part, 0, len(bytes))
	for name, n := range bytes {
		out = append(out, Part{name, n})
	}
	return out, nil
}

// partName returns the name of a column in Parts.
func (r *Reader) partName(k dictKey) string {
	switch k.kind {
	case kindKeys:
		return "keys: person and time"
	case kindReceived:
		return "receivedAt"
	case kindUser, kindAnon:
		return "userId and anonymousId, by the person's ids"
	case kindSource:
		return "source"
	case kindShape:
		return "shape"
	}
	return fmt.Sprintf("%s (%s)", r.pathName(k), k.kind)
}
