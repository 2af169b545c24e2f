// Package aggregate has the functions that reduce events to a number: count, sum, median and so on. Trends, histograms,
// retention and features all compute with it.
//
// Each aggregate is one file that calls define. The parser, the planner, features and the renderers learn of it from
// Funcs and Func.Definition, so a new one needs no other change.
package aggregate

import (
	"cmp"
	"encoding/gob"
	"maps"
	"math"
	"slices"
	"sync"

	"spoor/engine/query/budget"
	"spoor/engine/query/kernel"
)

// Func is an aggregate, by its name in the query language.
type Func string

// Input is what an aggregate reads from each event.
type Input uint8

// The inputs. From Numbers on, they come from a field.
const (
	Events       Input = iota // nothing: it needs only the number of events
	Persons                   // Rows.Persons
	Numbers                   // Rows.Numbers
	TimedNumbers              // Rows.Numbers and Rows.Order
	Values                    // Rows.Values, of any type
)

// Definition is what the rest of Spoor needs to know about an aggregate.
type Definition struct {
	Input Input
	New   func(spec *Spec) State
	// ShowsNoEvent is set if the result mixes all values. Only then do people see it who must not see single persons.
	ShowsNoEvent bool
	// PerPerson allows it as the value of each person: `avg(sum(price) per user)`.
	PerPerson bool
	// Rank orders the names in messages and suggestions. Aggregates without one come last.
	Rank int
}

// State is the partial state of an aggregate for many cells, such as the groups and periods of a trend. It works on columns,
// so that a block of rows costs one call through the interface.
//
// The contract:
//
//   - Events can be divided among states in any way, and states merged in any order. The result is the same, up to
//     rounding. Workers, cached parts of segments, rolling windows and ranges of persons all depend on this.
//   - The exported fields are the whole state. It is serialized with encoding/gob, and a decoded state is only ever the
//     source of a Merge. Unexported fields may hold the Spec, indexes and buffers.
//   - Merge does not change its source, which other queries may be reading. It may share memory that is never written again.
//   - One goroutine uses a state at a time.
type State interface {
	// Grow makes room for a larger number of cells. New cells are empty.
	Grow(cells int)
	// Add adds row r to cell at[r]. It skips rows without a value, and keeps no slice.
	Add(at []uint32, rows *Rows)
	// Merge adds cell j of a state of the same aggregate to cell i.
	Merge(i int, from State, j int)
	// Value finishes a cell with so many events, with or without a value. ok is false if there is no result.
	Value(i int, events int64) (v float64, ok bool)
	// Bytes estimates the most memory that so many cells need for so many rows in all. It is reserved before they are added.
	Bytes(cells, rows int) int
}

// BlockAdder is a State that is faster if all rows belong to one cell. AddBlock may change the rows.
type BlockAdder interface {
	AddBlock(i int, rows *Rows)
}

// Rows are the inputs of some events. Only those that the aggregate needs are set.
type Rows struct {
	Persons []uint32
	Numbers []float64 // NaN for none
	Values  []uint32  // numbered by Spec.Values; 0 for none
	Order   Order
	// Counted, if not nil, has the cells that events are counted in, because an event has several rows.
	Counted []uint32
}

// Spec is an aggregate with its arguments, and what it may need to know about the store.
type Spec struct {
	Func       Func
	Percentile float64 // of Percentile, from 0 to 100
	PerPerson  Func    // if set, Func aggregates the value that this one has for each person

	Persons int                        // the number of all persons
	Name    func(person uint32) string // for TimedNumbers
	Values  Dictionary                 // for Values
	Memory  *budget.Account
}

// Dictionary numbers values from 1. Its type must be registered with encoding/gob.
type Dictionary interface {
	Len() int
	Of(v any) uint32
	Value(number uint32) any
}

var definitions = map[Func]Definition{}

// define registers an aggregate.
func define(f Func, d Definition) Func {
	definitions[f] = d
	gob.Register(d.New(&Spec{}))
	return f
}

// Funcs returns all aggregates.
var Funcs = sync.OnceValue(func() []Func {
	rank := func(f Func) int { return cmp.Or(definitions[f].Rank, math.MaxInt) }
	return slices.SortedFunc(maps.Keys(definitions), func(a, b Func) int { return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a, b)) })
})

// Definition returns the definition of the aggregate.
func (f Func) Definition() Definition { return definitions[f] }

// Input returns what the aggregate reads.
func (f Func) Input() Input { return definitions[f].Input }

// HasField reports whether the aggregate reads a field.
func (f Func) HasField() bool { return f.Input() >= Numbers }

// Of aggregates a list of numbers. With none, it works for every input.
func (s Spec) Of(numbers []float64) (v float64, ok bool) {
	c := NewCells(&s)
	c.Grow(1)
	if len(numbers) > 0 {
		c.Add(make([]uint32, len(numbers)), &Rows{Numbers: numbers})
	}
	return c.Value(0)
}

// Cells is the state of an aggregate together with the number of events in each cell.
type Cells struct {
	Events []int64
	State  State

	memory   *budget.Account
	rows     int // that were added or merged
	reserved int // bytes
}

// NewCells returns no cells.
func NewCells(spec *Spec) Cells {
	if spec.PerPerson != "" {
		return Cells{State: newPerPerson(spec), memory: spec.Memory}
	}
	return Cells{State: definitions[spec.Func].New(spec), memory: spec.Memory}
}

// Grow makes room for at least so many cells.
func (c *Cells) Grow(cells int) {
	if cells > len(c.Events) {
		c.memory.Grow(&c.reserved, c.bytes(cells, c.rows), budget.Cells)
		c.Events = kernel.Lengthen(c.Events, cells)
		c.State.Grow(cells)
	}
}

// Expect reserves memory for more rows. Only callers of the State itself need it.
func (c *Cells) Expect(rows int) {
	c.rows += rows
	c.memory.Grow(&c.reserved, c.Bytes(), budget.Values)
}

// Bytes estimates the memory of the cells.
func (c *Cells) Bytes() int { return c.bytes(len(c.Events), c.rows) }

func (c *Cells) bytes(cells, rows int) int {
	return cellBytes[int64](cells) + c.State.Bytes(cells, rows)
}

// cellBytes returns the memory of a slice that kernel.Lengthen has grown.
func cellBytes[T any](cells int) int { return budget.SizeOf[T](cells) * 3 / 2 }

// Release stops counting the memory of the cells, because they are no longer used, or somebody else counts it. Nothing can be added
// afterwards.
func (c *Cells) Release() {
	c.memory.Release(c.reserved)
	c.memory = nil
	if s, ok := c.State.(*PerPerson); ok {
		s.Inner.Release()
	}
}

// Add adds row r to cell at[r].
func (c *Cells) Add(at []uint32, rows *Rows) {
	c.Expect(len(at))
	if rows.Counted != nil {
		countEach(c.Events, rows.Counted)
	} else {
		countEach(c.Events, at)
	}
	c.State.Add(at, rows)
}

// Merge adds cell j of other cells to cell i.
func (c *Cells) Merge(i int, from *Cells, j int) {
	c.Expect(int(from.Events[j]))
	c.Events[i] += from.Events[j]
	c.State.Merge(i, from.State, j)
}

// Value finishes a cell. ok is false if there is no result.
func (c *Cells) Value(i int) (v float64, ok bool) { return c.State.Value(i, c.Events[i]) }

// countEach adds 1 to each cell of at. Neighboring rows often have the same cell and would wait for each other, so it takes
// them from four places.
func countEach(cells []int64, at []uint32) {
	n := len(at) / 4
	first, second, third, fourth := at[:n], at[n:][:n], at[2*n:][:n], at[3*n:][:n]
	for i := range first {
		cells[first[i]]++
		cells[second[i]]++
		cells[third[i]]++
		cells[fourth[i]]++
	}
	for _, i := range at[4*n:] {
		cells[i]++
	}
}
