package segment

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

	"spoor/index"
	"spoor/segment/batch"
	"spoor/segment/encoding"
)

// Ids are stored in blocks of idBlockRows rows. In a block they are sorted by their Lo word (for a
// version 4 or 7 UUID its random end, for other strings the hash), UUIDs and strings separately, and
// split into pages of idPageIDs. A lookup therefore needs one small page, and a random id takes
// 16.4 bytes: sorting saves as much as the places cost.
//
// The places of a block are one region. They say for each row where its id is, counting the pages
// of UUIDs first and then those of strings:
//
//	| place u16 of each row |
//
// A page of UUIDs is one region:
//
//	| Lo of the first u64 | patched lane of Lo gaps, n-1 | lane of Hi>>16 | lane of Hi&0xffff |
//
// A page of strings is one region:
//
//	| Lo of the first u64 | patched lane of Lo gaps, n-1 | text lane |
const (
	idBlockRows = 1 << 16
	idPageIDs   = 1 << 10
)

// filterBitsPerID gives the filter of a file a false positive rate of about 2 %.
const filterBitsPerID = 8

// idDir locates the ids of up to idBlockRows rows.
type idDir struct {
	rows  int // number of rows in the block
	uuids int // number of UUIDs among the ids
	place ref
	pages []idPage // UUIDs first
}

// idPage locates up to idPageIDs ids.
type idPage struct {
	firstLo uint64
	ref     ref
}

func (d *idDir) uuidPages() int   { return (d.uuids + idPageIDs - 1) / idPageIDs }
func (d *idDir) stringPages() int { return (d.rows - d.uuids + idPageIDs - 1) / idPageIDs }

// ids returns the number of ids in page p.
func (d *idDir) ids(p int) int {
	if p < d.uuidPages() {
		return min(idPageIDs, d.uuids-p*idPageIDs)
	}
	return min(idPageIDs, d.rows-d.uuids-(p-d.uuidPages())*idPageIDs)
}

// pageOf returns the page of a place, and the position in it.
func (d *idDir) pageOf(place int) (page, at int) {
	if place < d.uuids {
		return place / idPageIDs, place % idPageIDs
	}
	place -= d.uuids
	return d.uuidPages() + place/idPageIDs, place % idPageIDs
}

type idRow struct {
	id  batch.ID
	row uint16
}

// IDs writes the eventIds of all rows and their filter. isString and strings are as in batch.Batch;
// isString may be nil.
func (w *Writer) IDs(ids []batch.ID, isString []bool, strs []byte) {
	filter := index.NewBloom(len(ids), filterBitsPerID)
	var uuids, plain, spare []idRow
	for from := 0; from < len(ids); from += idBlockRows {
		to := min(from+idBlockRows, len(ids))
		uuids, plain = uuids[:0], plain[:0]
		for i := from; i < to; i++ {
			str := isString != nil && isString[i]
			filter.Add(ids[i].Hash(str))
			if str {
				plain = append(plain, idRow{ids[i], uint16(i - from)})
			} else {
				uuids = append(uuids, idRow{ids[i], uint16(i - from)})
			}
		}
		uuids, spare = sortIDs(uuids, spare)
		plain, spare = sortIDs(plain, spare)
		dir := idDir{rows: to - from, uuids: len(uuids)}
		places := make([]byte, 2*(to-from))
		for i := range uuids {
			binary.LittleEndian.PutUint16(places[2*int(uuids[i].row):], uint16(i))
		}
		for i := range plain {
			binary.LittleEndian.PutUint16(places[2*int(plain[i].row):], uint16(len(uuids)+i))
		}
		dir.place = w.region(places)
		for at := 0; at < len(uuids); at += idPageIDs {
			page := uuids[at:min(at+idPageIDs, len(uuids))]
			dir.pages = append(dir.pages, idPage{page[0].id.Lo, w.region(w.appendUUIDs(w.block[:0], page))})
		}
		for at := 0; at < len(plain); at += idPageIDs {
			page := plain[at:min(at+idPageIDs, len(plain))]
			dir.pages = append(dir.pages, idPage{page[0].id.Lo, w.region(w.appendStringIDs(w.block[:0], page, strs))})
		}
		w.ids = append(w.ids, dir)
	}
	w.stringIDs = isString != nil && slices.Contains(isString, true)
	w.filter = w.region(filter.AppendTo(nil))
}

// sortIDs sorts by Lo, then Hi and row. A counting sort by the top bits does nearly all the work
// for random ids; an insertion sort does the rest. It returns the sorted rows and the unused
// buffer.
func sortIDs(rows, spare []idRow) (sorted, free []idRow) {
	if len(rows) < 2 {
		return rows, spare
	}
	less := func(a, b *idRow) bool {
		if a.id.Lo != b.id.Lo {
			return a.id.Lo < b.id.Lo
		}
		return a.id.Hi < b.id.Hi || a.id.Hi == b.id.Hi && a.row < b.row
	}
	// Skip the two variant bits at the top of Lo, which all UUIDs share.
	const bits = 14
	bucket := func(lo uint64) uint64 { return lo << 2 >> (64 - bits) }
	if !isVariantOne(rows) {
		bucket = func(lo uint64) uint64 { return lo >> (64 - bits) }
	}
	var next [1<<bits + 1]uint32
	for i := range rows {
		next[bucket(rows[i].id.Lo)+1]++
	}
	most := uint32(0)
	for i := 1; i < len(next); i++ {
		most = max(most, next[i])
		next[i] += next[i-1]
	}
	if most > 64 { // not random
		slices.SortFunc(rows, func(a, b idRow) int {
			return cmp.Or(cmp.Compare(a.id.Lo, b.id.Lo), cmp.Compare(a.id.Hi, b.id.Hi), cmp.Compare(a.row, b.row))
		})
		return rows, spare
	}
	spare = grow(spare, len(rows))
	for i := range rows {
		b := bucket(rows[i].id.Lo)
		spare[next[b]] = rows[i]
		next[b]++
	}
	for i := 1; i < len(spare); i++ {
		for j := i; j > 0 && less(&spare[j], &spare[j-1]); j-- {
			spare[j], spare[j-1] = spare[j-1], spare[j]
		}
	}
	return spare, rows
}

// isVariantOne reports whether all ids have the variant bits of RFC 9562.
func isVariantOne(rows []idRow) bool {
	for i := range rows {
		if rows[i].id.Lo>>62 != 2 {
			return false
		}
	}
	return true
}

// appendGaps appends the first Lo and the gaps between the others.
func (w *Writer) appendGaps(b []byte, rows []idRow) []byte {
	gaps := w.scratchGaps[:0]
	for i := 1; i < len(rows); i++ {
		gaps = append(gaps, rows[i].id.Lo-rows[i-1].id.Lo)
	}
	w.scratchGaps = gaps
	b = binary.LittleEndian.AppendUint64(b, rows[0].id.Lo)
	return encoding.AppendLane(b, gaps, true)
}

func (w *Writer) appendUUIDs(b []byte, rows []idRow) []byte {
	b = w.appendGaps(b, rows)
	words := w.scratchGaps[:0]
	for i := range rows {
		words = append(words, rows[i].id.Hi>>16)
	}
	b = encoding.AppendLane(b, words, false)
	words = words[:0]
	for i := range rows {
		// The top four of these bits are the UUID version, which most ids share.
		words = append(words, rows[i].id.Hi&0xffff)
	}
	w.scratchGaps = words
	return encoding.AppendLane(b, words, false)
}

func (w *Writer) appendStringIDs(b []byte, rows []idRow, strs []byte) []byte {
	b = w.appendGaps(b, rows)
	var lengths []uint32
	var bytes []byte
	for i := range rows {
		t := idString(rows[i].id, strs)
		lengths = append(lengths, uint32(len(t)))
		bytes = append(bytes, t...)
	}
	return w.comp.AppendStrings(b, lengths, bytes)
}

func idString(id batch.ID, strs []byte) []byte {
	off := id.Hi >> 16
	return strs[off : off+id.Hi&0xffff]
}

// idsOfPage is a decoded page: Lo of each id, and Hi of UUIDs or the strings.
type idsOfPage struct {
	lo   []uint64
	hi   []uint64
	strs batch.Strings
}

func (r *Reader) decodeIDs(b []byte, n int, uuids bool) (*idsOfPage, error) {
	l := encoding.NewLane(b)
	first := l.Bytes(8)
	if first == nil {
		return nil, corrupt("ids: page of %d bytes", len(b))
	}
	p := &idsOfPage{lo: make([]uint64, n)}
	p.lo[0] = binary.LittleEndian.Uint64(first)
	if encoding.ReadInts(l, p.lo[1:]) != nil {
		return nil, corrupt("ids: gaps")
	}
	for i := 1; i < n; i++ {
		p.lo[i] += p.lo[i-1]
	}
	if uuids {
		p.hi = make([]uint64, n)
		low := make([]uint64, n)
		if encoding.ReadInts(l, p.hi) != nil || encoding.ReadInts(l, low) != nil {
			return nil, corrupt("ids: words")
		}
		for i := range p.hi {
			p.hi[i] = p.hi[i]<<16 | low[i]
		}
		return p, nil
	}
	off, bytes, err := r.comp.ReadStrings(l, n)
	if err != nil {
		return nil, corrupt("ids: texts")
	}
	p.strs = batch.Strings{Off: off, Bytes: bytes}
	return p, nil
}

// idsAt reads page p of a block.
func (r *Reader) idsAt(dir *idDir, p int) (*idsOfPage, error) {
	b, err := r.cachedRegion(dir.pages[p].ref)
	if err != nil {
		return nil, err
	}
	return r.decodeIDs(b, dir.ids(p), p < dir.uuidPages())
}

// eachHashIn calls f with the hash of every id of a block. It leaves the cache to pages that are read again.
func (r *Reader) eachHashIn(dir *idDir, f func(hash uint64)) error {
	for p := range dir.pages {
		b, err := r.region(dir.pages[p].ref)
		if err != nil {
			return fmt.Errorf("read segment %s: %w", r.name, err)
		}
		page, err := r.decodeIDs(b, dir.ids(p), p < dir.uuidPages())
		if err != nil {
			return err
		}
		for j, lo := range page.lo {
			id := batch.ID{Lo: lo}
			if page.hi != nil {
				id.Hi = page.hi[j]
			}
			f(id.Hash(page.hi == nil))
		}
	}
	return nil
}

// IDs holds the ids of a range of rows.
type IDs struct {
	IDs     []batch.ID
	Strings [][]byte // nil for UUIDs; nil if all ids are UUIDs
}

// AppendText appends the string of id i.
func (x *IDs) AppendText(dst []byte, i int) []byte {
	if x.Strings != nil && x.Strings[i] != nil {
		return append(dst, x.Strings[i]...)
	}
	return batch.AppendUUID(dst, x.IDs[i])
}

func (x *IDs) set(i int, page *idsOfPage, at int) {
	if page.hi != nil {
		x.IDs[i] = batch.ID{Hi: page.hi[at], Lo: page.lo[at]}
		return
	}
	if x.Strings == nil {
		x.Strings = make([][]byte, len(x.IDs))
	}
	x.Strings[i] = page.strs.At(at)
}

// IDs returns the ids of the rows [from, to) of the file, counted as in Section.FirstRow.
func (r *Reader) IDs(from, to int) (IDs, error) {
	if err := r.loadIDs(); err != nil {
		return IDs{}, err
	}
	out := IDs{IDs: make([]batch.ID, to-from)}
	first := 0
	for i := range r.ids {
		dir := &r.ids[i]
		if first < to && first+dir.rows > from {
			if err := r.blockIDs(dir, max(from-first, 0), min(to-first, dir.rows), first-from, &out); err != nil {
				return IDs{}, err
			}
		}
		first += dir.rows
	}
	return out, nil
}

// EachID calls f with the ids of some rows, which must be ascending. i is the index in rows, and id is valid until f returns.
// It decodes no page twice, so it is the fastest way for many scattered rows.
func (r *Reader) EachID(rows []int, f func(i int, id []byte)) error {
	if err := r.loadIDs(); err != nil {
		return err
	}
	i, first := 0, 0
	for b := range r.ids {
		dir := &r.ids[b]
		n, _ := slices.BinarySearch(rows[i:], first+dir.rows)
		if n > 0 {
			err := r.eachIDIn(dir, first, rows[i:i+n], func(j int, id []byte) { f(i+j, id) })
			if err != nil {
				return err
			}
		}
		i += n
		first += dir.rows
	}
	if i < len(rows) {
		return corrupt("ids: row %d is beyond the end", rows[i])
	}
	return nil
}

// eachIDIn is EachID for the block that begins with the row first.
func (r *Reader) eachIDIn(dir *idDir, first int, rows []int, f func(i int, id []byte)) error {
	places, err := r.placesOf(dir)
	if err != nil {
		return err
	}
	// Decoding a page of UUIDs takes about as long as reading two of them alone.
	isSparse := len(rows) < 2*len(dir.pages)
	pages := make([]*idsOfPage, len(dir.pages))
	var buf []byte
	for i, row := range rows {
		p, at, err := dir.placeOf(places, row-first)
		if err != nil {
			return err
		}
		isUUID := p < dir.uuidPages()
		if pages[p] == nil && (!isUUID || !isSparse) {
			if pages[p], err = r.idsAt(dir, p); err != nil {
				return err
			}
		}
		switch page := pages[p]; {
		case page == nil:
			if buf, err = r.appendID(buf[:0], dir, row-first); err != nil {
				return err
			}
		case isUUID:
			buf = batch.AppendUUID(buf[:0], batch.ID{Hi: page.hi[at], Lo: page.lo[at]})
		default:
			buf = append(buf[:0], page.strs.At(at)...)
		}
		f(i, buf)
	}
	return nil
}

// AppendID appends the string of a row's id. It decodes only what it needs.
func (r *Reader) AppendID(dst []byte, row int) ([]byte, error) {
	if err := r.loadIDs(); err != nil {
		return nil, err
	}
	for i := range r.ids {
		dir := &r.ids[i]
		if row < dir.rows {
			return r.appendID(dst, dir, row)
		}
		row -= dir.rows
	}
	return nil, corrupt("ids: row %d is beyond the end", row)
}

func (r *Reader) appendID(dst []byte, dir *idDir, row int) ([]byte, error) {
	places, err := r.placesOf(dir)
	if err != nil {
		return nil, err
	}
	page, at, err := dir.placeOf(places, row)
	if err != nil {
		return nil, err
	}
	if page >= dir.uuidPages() {
		ids, err := r.idsAt(dir, page)
		if err != nil {
			return nil, err
		}
		return append(dst, ids.strs.At(at)...), nil
	}
	b, err := r.cachedRegion(dir.pages[page].ref)
	if err != nil {
		return nil, err
	}
	l := encoding.NewLane(b)
	first := l.Bytes(8)
	var gaps [idPageIDs]uint64
	n := dir.ids(page)
	if first == nil || encoding.ReadInts(l, gaps[:n-1]) != nil {
		return nil, corrupt("ids: gaps")
	}
	id := batch.ID{Lo: binary.LittleEndian.Uint64(first)}
	for _, gap := range gaps[:at] {
		id.Lo += gap
	}
	top, err := encoding.At[uint64](l, n, at)
	if err != nil {
		return nil, corrupt("ids: words")
	}
	low, err := encoding.At[uint64](l, n, at)
	if err != nil {
		return nil, corrupt("ids: words")
	}
	id.Hi = top<<16 | low
	return batch.AppendUUID(dst, id), nil
}

// placesOf reads the places of a block's ids.
func (r *Reader) placesOf(dir *idDir) ([]byte, error) {
	places, err := r.cachedRegion(dir.place)
	if err == nil && len(places) != 2*dir.rows {
		err = corrupt("ids: %d bytes of places for %d rows", len(places), dir.rows)
	}
	return places, err
}

// placeOf returns the page and position of a row's id.
func (dir *idDir) placeOf(places []byte, row int) (page, at int, err error) {
	place := int(binary.LittleEndian.Uint16(places[2*row:]))
	if place >= dir.rows {
		return 0, 0, corrupt("ids: place %d of %d", place, dir.rows)
	}
	page, at = dir.pageOf(place)
	return page, at, nil
}

// blockIDs reads the ids of the rows [from, to) of a block into out; row r goes to r+shift.
func (r *Reader) blockIDs(dir *idDir, from, to, shift int, out *IDs) error {
	places, err := r.placesOf(dir)
	if err != nil {
		return err
	}
	pages := make([]*idsOfPage, len(dir.pages))
	for row := from; row < to; row++ {
		p, at, err := dir.placeOf(places, row)
		if err != nil {
			return err
		}
		if pages[p] == nil {
			if pages[p], err = r.idsAt(dir, p); err != nil {
				return err
			}
		}
		out.set(row+shift, pages[p], at)
	}
	return nil
}
