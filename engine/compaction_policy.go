// The compaction policy decides which segments are merged. It only knows how many rows of which
// days they have.
//
// Level-0 files come from flushes and can span any days. When there are Level0Files of them, they
// are merged into files of whole days, together with the level-1 files that they would outgrow. A
// day with enough rows has a file of its own; small neighboring days share one. A level-1 file is
// included if the new rows of its days are at least a quarter of its own, so each row is rewritten
// a logarithmic number of times even if late events trickle in. Days in more than MaxOverlap
// level-1 files are merged too, and when the server is idle, days in two. SmallFiles neighboring
// level-1 files with few rows are merged, so that a year of quiet days is not 365 files.
//
// A merge keeps rows in memory, so the output per day is limited. While events arrive, a larger day
// ends up in several files. When the server is idle, all its files are merged and split into parts
// of limited size by ranges of persons. Queries process parts like a single file.
//
// For equal person and time, the event in the older file comes first. So rows must never move
// before those of another file with the same day: among the files of a day only adjacent ones are
// merged, and days share a file only if none of them moves too far.

package engine

import (
	"cmp"
	"maps"
	"math"
	"slices"
)

const (
	// Level0Files is the number of level-0 files that triggers a merge.
	Level0Files = 4
	// MaxOverlap is the number of level-1 files that may contain a day before they are merged.
	MaxOverlap = 4
	// SmallFileRows is the number of rows below which days share a file.
	SmallFileRows = 64 << 10
	// SmallFiles neighboring files are merged if they have fewer rows together.
	SmallFiles = 8

	joinDenom      = 4
	maxMergedInput = 64 // maximum number of files in a merge
)

// compactionFile is a segment. Files are sorted by arrival, oldest first, with level 0 last.
type compactionFile struct {
	Level  int
	Bytes  int64     // see file.weight
	Shared int       // number of shared columns
	Days   []dayRows // ascending
}

// dayRows describes the rows of a UTC day in a file. All persons are between First and Last. If all
// rows are deleted, First is greater than Last.
type dayRows struct {
	Day         int32
	Rows        int
	First, Last uint32
}

// rows returns the number of rows on all days.
func (f *compactionFile) rows() int {
	n := 0
	for _, d := range f.Days {
		n += d.Rows
	}
	return n
}

func (f *compactionFile) holds(day int32) bool { return f.of(day) != nil }

// of returns the rows of a day, or nil.
func (f *compactionFile) of(day int32) *dayRows {
	i, ok := slices.BinarySearchFunc(f.Days, day, func(d dayRows, day int32) int { return int(d.Day) - int(day) })
	if !ok {
		return nil
	}
	return &f.Days[i]
}

// compactionLimits limit the memory of a merge.
type compactionLimits struct {
	Rows  int   // rows of a day
	Bytes int64 // input size of a day, and of all level-0 files together
	Small int   // rows below which days share a file; 0 means SmallFileRows
	// Whole splits a large day even if it has few new rows.
	Whole bool
}

func (l compactionLimits) small() int { return cmp.Or(l.Small, SmallFileRows) }

// pickForCompaction returns the indexes of the files to merge, ascending, or nil if no merge is
// due. all also selects merges that only reduce the number of files of a day.
func pickForCompaction(files []compactionFile, l compactionLimits, all bool) []int {
	var zero []int
	for i := range files {
		if files[i].Level == 0 {
			zero = append(zero, i)
		}
	}
	if len(zero) >= Level0Files || all && len(zero) > 0 {
		return withOutgrown(files, zero, l)
	}
	limit := MaxOverlap
	if all {
		limit = 1
	}
	if picked := pickOverlapping(files, limit, l, all); picked != nil {
		return picked
	}
	return small(files, l)
}

// plan is a merge being planned.
type plan struct {
	limits compactionLimits
	rows   map[int32]int
	bytes  map[int32]int64
	zero   int64 // size of the level-0 files
	files  []int
}

func newPlan(l compactionLimits) *plan {
	return &plan{limits: l, rows: map[int32]int{}, bytes: map[int32]int64{}}
}

// add adds file i if there is room. There always is for the first file.
func (p *plan) add(i int, f *compactionFile) bool {
	if len(p.files) == maxMergedInput {
		return false
	}
	total := max(f.rows(), 1)
	if len(p.files) > 0 {
		if f.Level == 0 && p.zero+f.Bytes > p.limits.Bytes {
			return false
		}
		for _, d := range f.Days {
			if p.rows[d.Day]+d.Rows > p.limits.Rows || p.bytes[d.Day]+share(f.Bytes, d.Rows, total) > p.limits.Bytes {
				return false
			}
		}
	}
	if f.Level == 0 {
		p.zero += f.Bytes
	}
	for _, d := range f.Days {
		p.rows[d.Day] += d.Rows
		p.bytes[d.Day] += share(f.Bytes, d.Rows, total)
	}
	p.files = append(p.files, i)
	return true
}

// share returns the part of bytes that belongs to rows of total.
func share(bytes int64, rows, total int) int64 {
	return int64(float64(bytes) * float64(rows) / float64(total))
}

// withOutgrown merges the oldest level-0 files with the level-1 files whose days receive many new
// rows.
func withOutgrown(files []compactionFile, zero []int, l compactionLimits) []int {
	p := newPlan(l)
	for _, i := range zero {
		if !p.add(i, &files[i]) {
			break // a newer file must not overtake it
		}
	}
	fresh := make(map[int32]int, len(p.rows))
	for day, rows := range p.rows {
		fresh[day] = rows
	}
	stays := map[int32]bool{} // days of newer files that stay
	for i := zero[0] - 1; i >= 0; i-- {
		f := &files[i]
		rows, behind := 0, false
		for _, d := range f.Days {
			rows += fresh[d.Day]
			behind = behind || stays[d.Day]
		}
		if !behind && rows*joinDenom >= f.rows() && p.add(i, f) {
			continue
		}
		for _, d := range f.Days {
			stays[d.Day] = true
		}
	}
	slices.Sort(p.files)
	return p.files
}

// overlapping merges level-1 files of a day if more than limit can contain the same person: as many
// as there is room for, or all of them into parts if the day is too large.
func pickOverlapping(files []compactionFile, limit int, l compactionLimits, all bool) []int {
	holders := holdersOf(files)
	for _, day := range slices.Sorted(maps.Keys(holders)) {
		of := holders[day]
		if len(of) <= limit || depth(files, of, day) <= limit {
			continue
		}
		large := tooLarge(files, of, day, l)
		cut := all && (l.Whole || worthCutting(files, of, day)) && !tooManyShared(files, groupOverlapping(files, of, holders), l)
		if large && cut {
			return groupOverlapping(files, of, holders)
		}
		var best []int
		for first := range of {
			run := compactionRun(files, of[first:], holders, l)
			if len(run) > len(best) && (all && !large || !outweighs(files, run)) {
				best = run
			}
		}
		if len(best) > 1 {
			return best
		}
		if cut { // no room for the files between them on other days
			return groupOverlapping(files, of, holders)
		}
	}
	return nil
}

// depth returns the maximum number of files that can contain the same person on a day.
func depth(files []compactionFile, holders []int, day int32) int {
	most := 0
	for _, i := range holders { // the maximum is where one of the ranges starts
		first, n := files[i].of(day).First, 0
		for _, j := range holders {
			if d := files[j].of(day); d.First <= first && first <= d.Last {
				n++
			}
		}
		most = max(most, n)
	}
	return most
}

// tooLarge reports whether a day does not fit into a merge.
func tooLarge(files []compactionFile, holders []int, day int32, l compactionLimits) bool {
	p := newPlan(l)
	for _, i := range holders {
		if !p.add(i, &files[i]) {
			return true
		}
	}
	return p.rows[day] > l.Rows
}

// tooManyShared reports whether the shared columns of some files do not fit into a merge. Splitting by person is no remedy: each part
// reads them for whole sections.
func tooManyShared(files []compactionFile, picked []int, l compactionLimits) bool {
	bytes := int64(0)
	for _, i := range picked {
		bytes += sharedBytes * int64(files[i].Shared)
	}
	return len(picked) > 1 && bytes > l.Bytes
}

// worthCutting reports whether a day has enough unsplit rows to rewrite all of it: a quarter of the
// others.
func worthCutting(files []compactionFile, holders []int, day int32) bool {
	total := 0
	ends := slices.Clone(holders)
	for _, i := range holders {
		total += files[i].of(day).Rows
	}
	// Find the most rows in files without common persons; best is the maximum up to a person.
	slices.SortFunc(ends, func(a, b int) int { return cmp.Compare(files[a].of(day).Last, files[b].of(day).Last) })
	best := make([]int, len(ends)+1)
	for n, i := range ends {
		d := files[i].of(day)
		before, _ := slices.BinarySearchFunc(ends[:n], d.First,
			func(j int, first uint32) int { return cmp.Compare(files[j].of(day).Last, first) })
		best[n+1] = max(best[n], best[before]+d.Rows)
	}
	apart := best[len(ends)]
	return (total-apart)*joinDenom >= apart
}

// groupOverlapping returns files together with all that share days with them.
func groupOverlapping(files []compactionFile, some []int, holders map[int32][]int) []int {
	picked := slices.Clone(some)
	for n := 0; n < len(picked); n++ {
		for _, d := range files[picked[n]].Days {
			for _, h := range holders[d.Day] {
				if !slices.Contains(picked, h) {
					picked = append(picked, h)
				}
			}
		}
	}
	slices.Sort(picked)
	return picked
}

// Overlapping returns level-1 file i and all level-1 files with its days, since its rows may belong
// to them.
func Overlapping(files []compactionFile, i int) []int {
	return groupOverlapping(files, []int{i}, holdersOf(files))
}

// holdersOf returns the level-1 files of each day, oldest first.
func holdersOf(files []compactionFile) map[int32][]int {
	holders := map[int32][]int{}
	for i := range files {
		if files[i].Level == 0 {
			continue
		}
		for _, d := range files[i].Days {
			holders[d.Day] = append(holders[d.Day], i)
		}
	}
	return holders
}

// small merges neighboring files with few rows whose days receive no new ones. None has more rows
// than all others together, so each row is rewritten a logarithmic number of times.
func small(files []compactionFile, l compactionLimits) []int {
	holders := holdersOf(files)
	newest := int32(math.MinInt32)
	for i := range files {
		newest = max(newest, files[i].Days[len(files[i].Days)-1].Day)
	}
	var ones []int
	for i := range files {
		f := &files[i]
		if f.Level != 0 && f.rows() < l.small() &&
			!slices.ContainsFunc(f.Days, func(d dayRows) bool { return len(holders[d.Day]) > 1 || d.Day == newest }) {
			ones = append(ones, i)
		}
	}
	slices.SortFunc(ones, func(a, b int) int { return int(files[a].Days[0].Day) - int(files[b].Days[0].Day) })
	for first := 0; first+SmallFiles <= len(ones); first++ {
		sum, most := 0, 0
		picked := ones[first:]
		for n, i := range picked {
			rows := files[i].rows()
			if sum+rows > l.small() || n == maxMergedInput {
				picked = picked[:n]
				break
			}
			sum, most = sum+rows, max(most, rows)
		}
		if len(picked) < SmallFiles || 2*most > sum {
			continue
		}
		picked = slices.Sorted(slices.Values(picked))
		if len(groupForCompaction(files, picked, l)) == 1 {
			return picked
		}
	}
	return nil
}

// outweighs reports whether the oldest file is so large that the others do not justify rewriting
// it.
func outweighs(files []compactionFile, picked []int) bool {
	rest := 0
	for _, i := range picked[1:] {
		rest += files[i].rows()
	}
	return files[picked[0]].rows() > joinDenom*rest
}

// compactionRun returns the longest prefix of candidates that can be merged, including the files
// between them on other days.
func compactionRun(files []compactionFile, candidates []int, holders map[int32][]int, l compactionLimits) []int {
	p := newPlan(l)
	for _, i := range candidates {
		if slices.Contains(p.files, i) {
			continue
		}
		next := p.clone()
		if !next.add(i, &files[i]) || !next.fill(files, holders) {
			break
		}
		p = next
	}
	slices.Sort(p.files)
	return p.files
}

func (p *plan) clone() *plan {
	q := *p
	q.rows = maps.Clone(p.rows)
	q.bytes = maps.Clone(p.bytes)
	q.files = slices.Clone(p.files)
	return &q
}

// fill adds the files between picked files in the order of a day. It returns false if there is no
// room.
func (p *plan) fill(files []compactionFile, holders map[int32][]int) bool {
	for n := 0; n < len(p.files); n++ { // added files have days, too
		for _, d := range files[p.files[n]].Days {
			all := holders[d.Day]
			first := slices.IndexFunc(all, func(h int) bool { return slices.Contains(p.files, h) })
			last := len(all) - 1
			for !slices.Contains(p.files, all[last]) {
				last--
			}
			for _, h := range all[first : last+1] {
				if !slices.Contains(p.files, h) && !p.add(h, &files[h]) {
					return false
				}
			}
		}
	}
	return true
}

// compactionGroup is a range of days that share a file, both ends included.
type compactionGroup struct{ Min, Max int32 }

// groupForCompaction gives each large day its own file, and lets small neighboring days share one
// unless rows would move before those of a remaining file.
func groupForCompaction(files []compactionFile, picked []int, l compactionLimits) []compactionGroup {
	type place struct {
		rows   int
		bytes  int64
		oldest int // of the picked files with the day
		floor  int // newest older file with the day that stays, or -1
	}
	days := map[int32]place{}
	for n, i := range picked {
		total := max(files[i].rows(), 1)
		for _, d := range files[i].Days {
			at, seen := days[d.Day]
			if !seen {
				at.oldest, at.floor = i, -1
				for h := i - 1; h >= 0 && at.floor < 0; h-- {
					if _, gone := slices.BinarySearch(picked[:n], h); !gone && files[h].holds(d.Day) {
						at.floor = h
					}
				}
			}
			at.rows += d.Rows
			at.bytes += share(files[i].Bytes, d.Rows, total)
			days[d.Day] = at
		}
	}
	var groups []compactionGroup
	var open place // of the last group
	for _, d := range slices.Sorted(maps.Keys(days)) {
		at := days[d]
		oldest, floor := min(open.oldest, at.oldest), max(open.floor, at.floor)
		fits := open.rows+at.rows <= l.small() && open.bytes+at.bytes <= l.Bytes
		if len(groups) > 0 && fits && oldest > floor {
			groups[len(groups)-1].Max = d
			open = place{open.rows + at.rows, open.bytes + at.bytes, oldest, floor}
			continue
		}
		groups = append(groups, compactionGroup{d, d})
		open = at
	}
	return groups
}

// placeCompacted returns the order of files after a merge: each added file takes the position of
// the oldest removed file with one of its days, or the end.
func placeCompacted[F comparable](files, gone, added []F, of func(F) *compactionFile) []F {
	next := make([]F, 0, len(files)+len(added))
	left := slices.Clone(added)
	for _, f := range files {
		if !slices.Contains(gone, f) {
			next = append(next, f)
			continue
		}
		old := of(f)
		left = slices.DeleteFunc(left, func(a F) bool {
			shares := slices.ContainsFunc(of(a).Days, func(d dayRows) bool { return old.holds(d.Day) })
			if shares {
				next = append(next, a)
			}
			return shares
		})
	}
	return append(next, left...)
}
