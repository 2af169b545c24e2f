package scan

import (
	"encoding/json"
	"slices"

	"spoor/engine/event"
	"spoor/engine/person"
	"spoor/engine/query/budget"
	"spoor/engine/value"
	"spoor/segment"
	"spoor/segment/batch"
)

// Trait has the values of one trait of all persons.
type Trait struct {
	codes  []uint32 // by person ordinal: 1 + index of the value, 0 for none
	leaves []event.Leaf
	values []any     // by code, as Groups has them; nil for none and for an explicit null
	number []float64 // by code; NaN for values that are not written like a number
}

// NewTrait takes over a column of traits.
func NewTrait(c *person.TraitColumn) *Trait {
	t := &Trait{codes: c.Codes, leaves: c.Values, values: make([]any, len(c.Values)+1)}
	for i := range c.Values {
		t.values[i+1] = ValueOf(&c.Values[i])
	}
	t.readNumbers()
	return t
}

// NewValues returns a trait with values as Groups has them: that of a person is values[codes[person]]. values[0] is nil.
func NewValues(codes []uint32, values []any) *Trait {
	t := &Trait{codes: codes, values: values, leaves: make([]event.Leaf, len(values)-1)}
	for i := range t.leaves {
		t.leaves[i] = leafOf(values[i+1])
	}
	t.readNumbers()
	return t
}

func (t *Trait) readNumbers() {
	t.number = make([]float64, len(t.values))
	for code, v := range t.values {
		t.number[code] = value.Float(v)
		if str, ok := v.(string); ok {
			t.number[code] = value.NumberIn([]byte(str))
		}
	}
}

// Bytes estimates the memory of the trait.
func (t *Trait) Bytes() int {
	bytes := 4*len(t.codes) + budget.SizeOf[event.Leaf](len(t.leaves)) + 40*len(t.values)
	for i := range t.leaves {
		bytes += 2 * len(t.leaves[i].Text)
	}
	return bytes
}

// Len returns the number of distinct values.
func (t *Trait) Len() int { return len(t.leaves) }

// Empty reports whether no person has the trait.
func (t *Trait) Empty() bool { return len(t.leaves) == 0 }

// Value returns the value of a person; nil for none.
func (t *Trait) Value(person uint32) any { return t.values[t.codes[person]] }

// First returns the first person with the same value, by person; none for those without a value or with an empty string.
func (t *Trait) First(none uint32) []uint32 {
	groups := NewGroups(nil)
	of := make([]uint32, len(t.values)) // group by code
	for code, v := range t.values {
		if v != nil && v != "" {
			of[code] = groups.Of(v)
		}
	}
	first := make([]uint32, groups.Len()+1)
	for i := range first {
		first[i] = none
	}
	out := make([]uint32, len(t.codes))
	for person, code := range t.codes {
		out[person] = none
		if group := of[code]; group != 0 {
			if first[group] == none {
				first[group] = uint32(person)
			}
			out[person] = first[group]
		}
	}
	return out
}

// Where returns a filter for a test, which runs once per value.
func (t *Trait) Where(test Test) *Filter {
	pass := make([]bool, len(t.values))
	for i := range t.leaves {
		pass[i+1] = test.Accepts(&t.leaves[i])
	}
	if !slices.Contains(pass, true) {
		return Where(Field{Kind: FieldEvent}, Test{}) // no row passes, and none has to be read to know
	}
	return OfPerson(func(person uint32) bool { return pass[t.codes[person]] })
}

// Accepts reports whether a value passes the test.
func (t *Test) Accepts(l *event.Leaf) bool {
	switch l.Kind {
	case batch.KindString:
		return t.String != nil && t.String(l.Text)
	case batch.KindNumber:
		return t.Number != nil && t.Number(l.Num)
	case batch.KindInt:
		return t.Int != nil && t.Int(l.Int)
	case batch.KindNumString:
		pass := t.numString()
		return pass != nil && pass(l.Text)
	case batch.KindBool:
		return t.Bool != nil && t.Bool(l.Bool)
	case batch.KindJSON:
		return t.JSON != nil && t.JSON(l.Text)
	case batch.KindNull:
		return t.Null
	}
	return false
}

// groups writes the group of each key's person to dst.
func (t *Trait) groups(g *Groups, keys []uint64, dst []uint32) {
	table := make([]uint32, len(t.values))
	for r, k := range keys {
		code := t.codes[segment.KeyPerson(k)]
		if code == 0 {
			continue
		}
		if table[code] == 0 {
			table[code] = g.Of(t.values[code])
		}
		dst[r] = table[code]
	}
}

// numbers writes the number of each key's person to out.
func (t *Trait) numbers(keys []uint64, out []float64) {
	for i, k := range keys {
		out[i] = t.number[t.codes[segment.KeyPerson(k)]]
	}
}

// ValueOf returns a stored value as package value has it.
func ValueOf(l *event.Leaf) any {
	switch l.Kind {
	case batch.KindString:
		return string(l.Text)
	case batch.KindNumber:
		return l.Num
	case batch.KindInt:
		return l.Int
	case batch.KindNumString:
		return value.ParseNumber(l.Text)
	case batch.KindBool:
		return l.Bool
	case batch.KindJSON:
		return value.RawJSON(l.Text)
	}
	return nil
}

// leafOf is the inverse of ValueOf.
func leafOf(v any) event.Leaf {
	switch v := v.(type) {
	case string:
		return event.Leaf{Kind: batch.KindString, Text: []byte(v)}
	case float64:
		return event.Leaf{Kind: batch.KindNumber, Num: v}
	case int64:
		return event.Leaf{Kind: batch.KindInt, Int: v}
	case value.BigInt:
		return event.Leaf{Kind: batch.KindNumString, Text: []byte(v.Digits)}
	case bool:
		return event.Leaf{Kind: batch.KindBool, Bool: v}
	case value.RawJSON:
		return event.Leaf{Kind: batch.KindJSON, Text: []byte(v)}
	}
	return event.Leaf{Kind: batch.KindNull}
}

// AcceptsValue is Accepts for a value of package value, in which nil is an explicit null, or for a decoded JSON array or object.
func (t *Test) AcceptsValue(v any) bool {
	switch v := v.(type) {
	case []any, map[string]any:
		encoded, err := json.Marshal(v)
		if err != nil || isFullObject(encoded) {
			return t.Object
		}
		return t.JSON != nil && t.JSON(encoded)
	case nil:
		return t.Null
	}
	return t.acceptsValue(v)
}
