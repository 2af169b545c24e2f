package features

import (
	"cmp"
	"slices"

	"spoor/engine/query/feature"
	"spoor/server/core/api"
)

const (
	sampledPersons = 1000 // people whose values a preview has
	shownValues    = 10
	shownPersons   = 20
)

// Preview shows the values that a feature has for some people.
type Preview struct {
	Persons   int `json:"people"`    // in the sample
	WithValue int `json:"withValue"` // people whose value is neither missing nor 0
	// Numbers are the quartiles of a feature whose values are numbers, of people with a value; null for other features.
	Numbers *Quartiles `json:"numbers"`
	// Values are the most frequent values.
	Values []ValueCount `json:"values"`
	// Examples are some people with a value.
	Examples []Example `json:"examples"`
	// Warnings name events and fields that nobody has sent.
	Warnings []string `json:"warnings,omitzero"`
}

// Quartiles are the smallest, the middle and the largest of some numbers.
type Quartiles struct {
	Min    float64 `json:"min"`
	Lower  float64 `json:"lowerQuartile"`
	Median float64 `json:"median"`
	Upper  float64 `json:"upperQuartile"`
	Max    float64 `json:"max"`
}

// ValueCount is how many people have a value.
type ValueCount struct {
	Value   any `json:"value"`
	Persons int `json:"people"`
}

// Example is the value of a person.
type Example struct {
	Person string `json:"person"`
	Value  any    `json:"value"`
}

// Preview returns what values a definition has, before it is saved. They are those of up to 1,000 people, evenly from all.
func (f *Features) Preview(c *api.Request) (any, error) {
	var request struct {
		Definition string `json:"definition"`
	}
	if err := api.Decode(c.Body, &request, "bad_feature", `the body must be a definition, for example {"definition":"count of purchase last 30d"}`); err != nil {
		return nil, err
	}
	one, err := parse(c.Name, request.Definition)
	if err != nil {
		return nil, err
	}
	ids := f.sampleIDs(sampledPersons)
	labels := make([]feature.Label, len(ids))
	for i, id := range ids {
		labels[i] = feature.Label{ID: id, At: c.Now.UnixMicro()}
	}
	values, err := f.valuesAt(c.Reading, feature.NewSet([]*feature.Feature{one}, nil), labels, feature.Options{AtOnce: true})
	if err != nil {
		return nil, err
	}
	p := summarize(ids, &values.Columns[0])
	p.Warnings, err = f.warnings(c.Reading, one)
	return p, err
}

func summarize(ids []string, column *feature.Column) *Preview {
	p := &Preview{Persons: len(ids), Values: []ValueCount{}, Examples: []Example{}}
	var numbers []float64
	counts := map[any]int{}
	for i, id := range ids {
		value := column.Value(i)
		counts[value]++
		if value == nil || value == 0.0 {
			continue
		}
		p.WithValue++
		if number, ok := value.(float64); ok {
			numbers = append(numbers, number)
		}
		if len(p.Examples) < shownPersons {
			p.Examples = append(p.Examples, Example{Person: id, Value: value})
		}
	}
	for value, persons := range counts {
		p.Values = append(p.Values, ValueCount{Value: value, Persons: persons})
	}
	slices.SortFunc(p.Values, func(a, b ValueCount) int {
		return cmp.Or(cmp.Compare(b.Persons, a.Persons), cmp.Compare(stringOf(a.Value), stringOf(b.Value)))
	})
	p.Values = p.Values[:min(len(p.Values), shownValues)]
	if column.IsNumber && len(numbers) > 0 {
		slices.Sort(numbers)
		at := func(share float64) float64 { return numbers[int(share*float64(len(numbers)-1)+0.5)] }
		p.Numbers = &Quartiles{Min: at(0), Lower: at(0.25), Median: at(0.5), Upper: at(0.75), Max: at(1)}
	}
	return p
}
