// Package loops answers the plain aggregations of the benchmark with hand-written loops over arrays. They show how fast a
// scan can be in Go on a machine if nothing has to be parsed, planned, decompressed or checked.
package loops

import (
	"math"
	"runtime"
	"sync"

	"spoor/internal/workload"
)

// Table has the events of a workload in their order of arrival, without duplicates. It takes about 60 bytes per event.
type Table struct {
	millis  []int64   // since workload.DefaultStart
	price   []float64 // NaN for none
	person  []uint32
	persons int

	name, product, category, path, country, device, anonymousID column
}

// column has the texts of all rows as codes of a dictionary. Code 0 is a missing value.
type column struct {
	codes  []uint32
	texts  []string
	byText map[string]uint32
}

func (c *column) add(text string) {
	if c.byText == nil {
		c.texts = []string{""}
		c.byText = map[string]uint32{"": 0}
	}
	code, ok := c.byText[text]
	if !ok {
		code = uint32(len(c.texts))
		c.byText[text] = code
		c.texts = append(c.texts, text)
	}
	c.codes = append(c.codes, code)
}

// matching returns 1 for each code whose text passes a test, and 0 for the others.
func (c *column) matching(test func(text string) bool) []uint8 {
	passes := make([]uint8, len(c.texts))
	parallel(len(c.texts), func(from, to int) struct{} {
		for code := max(from, 1); code < to; code++ {
			if test(c.texts[code]) {
				passes[code] = 1
			}
		}
		return struct{}{}
	})
	return passes
}

// Load generates a workload, which must have the default days. It fails if the configuration is invalid.
func Load(config workload.Config) (*Table, error) {
	g, err := workload.New(config)
	if err != nil {
		return nil, err
	}
	t := &Table{}
	userOf := map[string]string{} // by anonymousId
	for e := (workload.Event{}); g.NextEvent(&e); {
		if e.Resent {
			continue
		}
		t.add(&e)
		if e.UserID != "" {
			userOf[e.AnonymousID] = e.UserID
		}
	}
	var owners column // of each anonymousId
	for _, id := range t.anonymousID.texts {
		if user, ok := userOf[id]; ok {
			id = user
		}
		owners.add(id)
	}
	t.persons = len(owners.texts)
	for _, code := range t.anonymousID.codes {
		t.person = append(t.person, owners.codes[code])
	}
	return t, nil
}

func (t *Table) add(e *workload.Event) {
	p := e.Properties
	if p.Fields&workload.ProductID == 0 {
		p.ProductID = ""
	}
	if p.Fields&workload.Category == 0 {
		p.Category = ""
	}
	price := math.NaN()
	if p.Fields&workload.Price != 0 {
		price = float64(p.Cents) / 100
	}
	t.price = append(t.price, price)
	t.millis = append(t.millis, e.Time-workload.DefaultStart.UnixMilli())
	t.name.add(e.Name)
	t.product.add(p.ProductID)
	t.category.add(p.Category)
	t.path.add(p.Path)
	t.country.add(e.Context.Country)
	t.device.add(e.Context.Device)
	t.anonymousID.add(e.AnonymousID)
}

// parallel gives each core an equal part of [0, n), and returns their results.
func parallel[T any](n int, loop func(from, to int) T) []T {
	parts := make([]T, runtime.GOMAXPROCS(0))
	var cores sync.WaitGroup
	for i := range parts {
		cores.Go(func() { parts[i] = loop(n*i/len(parts), n*(i+1)/len(parts)) })
	}
	cores.Wait()
	return parts
}
