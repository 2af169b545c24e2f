package person

import (
	"maps"
	"slices"
)

// cell is a person's value at a path.
type cell struct {
	value uint32 // 1 + its number in TraitStore.values, or 0
	stamp uint32 // index into TraitStore.stamps
}

// column holds the values of a path: in a map while few persons have one, otherwise in a list by
// person. A value costs at most about 40 bytes, and 8 if everybody has one.
type column struct {
	path   string
	number uint32
	logged bool   // whether its number is in the file
	live   int    // number of persons with a value
	top    uint32 // no person above it ever had a value
	few    map[uint32]cell
	many   []cell // replaces few

	bySource map[Source]int // number of values
}

const (
	// A list is used if more than one person in this many has a value, and replaced by a map below
	// half of that.
	sparse = 4
	// Below this number of values a map is small enough.
	minListed = 64
)

func (c *column) get(person uint32) cell {
	if c.many != nil {
		if int(person) < len(c.many) {
			return c.many[person]
		}
		return cell{}
	}
	return c.few[person]
}

// set stores x, or deletes the value if x is the zero cell.
func (c *column) set(person uint32, x cell) {
	if old := c.get(person); old.value == 0 && x.value != 0 {
		c.live++
	} else if old.value != 0 && x.value == 0 {
		c.live--
	}
	if x.value != 0 {
		c.top = max(c.top, person)
	}
	if c.many != nil && int(person) >= len(c.many) {
		if x.value == 0 {
			return
		}
		if int(person) >= 2*sparse*c.live {
			c.spread()
		} else {
			c.many = append(c.many, make([]cell, int(person)+1-len(c.many))...)
		}
	}
	switch {
	case c.many != nil:
		c.many[person] = x
	case x.value == 0:
		delete(c.few, person)
	default:
		c.few[person] = x
		if n := len(c.few); n >= minListed && int(c.top) < sparse*n {
			c.list()
		}
	}
}

// list converts the map to a list.
func (c *column) list() {
	c.many = make([]cell, c.top+1)
	for p, x := range c.few {
		c.many[p] = x
	}
	c.few = nil
}

// spread converts the list to a map.
func (c *column) spread() {
	c.few = make(map[uint32]cell, c.live)
	for p, x := range c.many {
		if x.value != 0 {
			c.few[uint32(p)] = x
		}
	}
	c.many = nil
}

// each calls f for all values in the order of persons.
func (c *column) each(f func(person uint32, x cell)) {
	if c.many == nil {
		for _, p := range slices.Sorted(maps.Keys(c.few)) {
			f(p, c.few[p])
		}
		return
	}
	for p, x := range c.many {
		if x.value != 0 {
			f(uint32(p), x)
		}
	}
}
