package aggregate_test

import (
	"bytes"
	"encoding/gob"
	"fmt"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"spoor/engine/query/aggregate"
	"spoor/engine/query/scan"
	"spoor/segment"
)

const cells, persons = 4, 200

// part is a state with a dictionary of its own, like that of a worker.
type part struct {
	aggregate.Cells
	spec aggregate.Spec
}

func newPart(spec aggregate.Spec) *part {
	p := &part{spec: spec}
	p.spec.Persons = persons
	p.spec.Name = func(person uint32) string { return fmt.Sprint(person) }
	p.spec.Values = scan.NewGroups(nil)
	p.Cells = aggregate.NewCells(&p.spec)
	p.Grow(cells)
	return p
}

func (p *part) add(cell, person, row uint32, number float64) {
	rows := &aggregate.Rows{
		Persons: []uint32{person}, Numbers: []float64{number}, Values: []uint32{0},
		Order: aggregate.Order{Keys: []uint64{uint64(person)<<segment.KeyTimeBits | uint64(row%7)}, Rows: []uint32{row}, Event: "a"},
	}
	if !math.IsNaN(number) {
		rows.Values[0] = p.spec.Values.Of(number)
	}
	p.Add([]uint32{cell}, rows)
}

// This test covers every registered aggregate, so a new one is held to the contract without further code.
func TestDividedSerializedAndMergedStatesGiveTheSameResult(t *testing.T) {
	var specs []aggregate.Spec
	for _, f := range aggregate.Funcs() {
		specs = append(specs, aggregate.Spec{Func: f, Percentile: 90})
		if f.Definition().PerPerson {
			specs = append(specs, aggregate.Spec{Func: aggregate.Avg, PerPerson: f})
		}
	}
	for _, spec := range specs {
		r := rand.New(rand.NewPCG(1, 2))
		whole := newPart(spec)
		parts := []*part{newPart(spec), newPart(spec), newPart(spec), newPart(spec)}
		for row := range uint32(2000) {
			cell, person, number := r.Uint32N(cells-1), r.Uint32N(persons), float64(r.IntN(80)-20)/4 // the last cell stays empty
			if cell == 0 || r.IntN(5) == 0 {                                                         // and the first has no values
				number = math.NaN()
			}
			whole.add(cell, person, row, number)
			parts[r.IntN(len(parts)-1)].add(cell, person, row, number)
		}

		merged := newPart(spec)
		for _, p := range parts {
			var wire bytes.Buffer
			var decoded aggregate.Cells
			require.NoError(t, gob.NewEncoder(&wire).Encode(p.Cells), spec)
			require.NoError(t, gob.NewDecoder(&wire).Decode(&decoded), spec)
			for i := range cells {
				merged.Merge(i, &decoded, i)
			}
		}
		for i := range cells {
			want, wantOK := whole.Value(i)
			got, ok := merged.Value(i)
			require.Equal(t, wantOK, ok, "%v, cell %d", spec, i)
			if ok {
				require.InDelta(t, want, got, 1e-9, "%v, cell %d", spec, i)
			}
		}
	}
}
