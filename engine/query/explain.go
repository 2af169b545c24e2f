package query

import (
	"slices"
	"time"

	"spoor/engine/query/scan"
	"spoor/engine/query/source"
	"spoor/segment"
)

// rowsIn counts the rows of the days in a time range.
func rowsIn(x *source.Source, times scan.Times) (rows int64) {
	eachSection(x, times, func(s *segment.Section) { rows += int64(s.Rows()) })
	return rows
}

func eachSection(x *source.Source, times scan.Times, f func(s *segment.Section)) {
	for d := range x.Days {
		first := int64(x.Days[d].Number) * segment.MicrosPerDay
		if first >= times.To || first+segment.MicrosPerDay <= times.From {
			continue
		}
		for _, file := range x.Days[d].Files {
			for i := range file.Sections {
				f(&file.Sections[i])
			}
		}
	}
}

func blocksIn(x *source.Source, times scan.Times) (blocks int64) {
	eachSection(x, times, func(s *segment.Section) { blocks += int64(s.Blocks()) })
	return blocks
}

func statistics(x *source.Source, start time.Time) Stats {
	s := Stats{
		RowsScanned: x.Counters.Rows.Load(), BlocksRead: x.Counters.KeyBlocks.Load() + x.Counters.Blocks.Load(),
		Segments: len(x.View.Segments),
	}
	for _, r := range x.View.Segments {
		s.BytesRead += r.BytesRead()
	}
	s.BytesRead -= x.BytesBefore
	s.BlocksSkipped = max(0, blocksIn(x, x.Looked)-x.Counters.KeyBlocks.Load())
	s.Partitions = len(x.DaysOf(x.Times()))
	s.ElapsedMS = milliseconds(start)
	return s
}

// Plan describes how a query ran. Times are in milliseconds.
type Plan struct {
	Kind  string `json:"kind"` // "explain"
	Of    string `json:"of"`   // the kind of the query
	Query string `json:"query"`
	// Strategy is how a funnel was computed, and why not faster.
	Strategy string         `json:"strategy,omitempty"`
	Stages   []source.Stage `json:"stages"`
	// What the store has, and how much of it the query read.
	Partitions Coverage `json:"partitions"` // days
	Files      Coverage `json:"files"`      // including the memtable
	Sections   Coverage `json:"sections"`   // events of one name on one day in one file
	Blocks     Coverage `json:"blocks"`     // 4096 rows of a section
	Rows       Coverage `json:"rows"`
	// Cached is set if the same query now returns a kept result, without this work.
	Cached bool `json:"cached"`
	// RowsKept counts rows whose values were kept from earlier queries.
	RowsKept int64 `json:"rows_kept"`
	// RowsScanned counts decoded rows. Some results follow from directories alone.
	RowsScanned int64    `json:"rows_scanned"`
	BytesRead   int64    `json:"bytes_read"`
	ElapsedMS   float64  `json:"elapsed_ms"`
	Warnings    []string `json:"warnings,omitempty"`
}

// Coverage is how many of the things in the store the query read, and why it skipped the others.
type Coverage struct {
	Total  int      `json:"total"`
	Read   int      `json:"read"`
	Pruned []Pruned `json:"pruned,omitempty"`
}

// Pruned counts what was skipped for one reason.
type Pruned struct {
	Reason string `json:"reason"`
	Count  int    `json:"count"`
}

func (s *Coverage) add(n int, reason string) {
	s.Total += n
	if reason == "" {
		s.Read += n
		return
	}
	i := slices.IndexFunc(s.Pruned, func(p Pruned) bool { return p.Reason == reason })
	if i < 0 {
		i = len(s.Pruned)
		s.Pruned = append(s.Pruned, Pruned{Reason: reason})
	}
	s.Pruned[i].Count += n
}

// Reasons why something is not read.
const (
	prunedByTime      = "outside the time range"
	prunedByEvent     = "other events"
	prunedByErasure   = "erased or expired"
	prunedByCondition = "no event can meet the conditions"
)

// closeness orders the reasons by how near something came to being read.
var closeness = map[string]int{prunedByTime: 0, prunedByErasure: 1, prunedByEvent: 2, prunedByCondition: 3, "": 4}

// nearer returns the reason of two that came nearer to being read.
func nearer(a, b string) string {
	if closeness[b] > closeness[a] {
		return b
	}
	return a
}

// survey counts the files and their contents by the reason for which the query read or skipped them.
func (p *Plan) survey(x *source.Source) error {
	days := map[int32]string{}
	for _, r := range x.View.Segments {
		file := prunedByTime
		sections := r.Sections()
		for i := range sections {
			s := &sections[i]
			reason, err := pruned(x, s)
			if err != nil {
				return err
			}
			p.Sections.add(1, reason)
			p.Blocks.add(s.Blocks(), reason)
			p.Rows.add(s.Rows(), reason)
			file = nearer(file, reason)
			if known, ok := days[s.Day()]; ok {
				reason = nearer(known, reason)
			}
			days[s.Day()] = reason
		}
		p.Files.add(1, file)
	}
	for _, why := range days {
		p.Partitions.add(1, why)
	}
	for _, s := range []*Coverage{&p.Partitions, &p.Files, &p.Sections, &p.Blocks, &p.Rows} {
		slices.SortFunc(s.Pruned, func(a, b Pruned) int { return b.Count - a.Count })
	}
	return nil
}

// pruned returns why the query skips a section, or "".
func pruned(x *source.Source, s *segment.Section) (reason string, err error) {
	switch {
	case s.MaxTime() < x.Looked.From || s.MinTime() >= x.Looked.To:
		return prunedByTime, nil
	case x.View.Gone(s):
		return prunedByErasure, nil
	case len(x.Selections) == 0: // it reads all events
		return "", nil
	}
	reason = prunedByEvent
	for _, sel := range x.Selections {
		where, ok := sel.Match(s.Event())
		if !ok {
			continue
		}
		_, some, err := where.In(s)
		if err != nil || some {
			return "", err
		}
		reason = prunedByCondition
	}
	return reason, nil
}
