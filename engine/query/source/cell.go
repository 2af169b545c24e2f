package source

import (
	"spoor/engine/query/kernel"
	"spoor/engine/query/result"
	"spoor/engine/query/scan"
)

// CellPersons collects the persons of a cell: their number, and one page of names.
type CellPersons struct {
	units scan.Identity
	Count int
	last  uint32 // latest person
	Page  kernel.NamePage
}

// CellPersons returns no persons yet.
func (x *Source) CellPersons(at result.Cell) *CellPersons {
	return &CellPersons{units: x.Units, Page: kernel.NamePage{Limit: at.Limit, After: at.After}}
}

// Add adds a person. Repeated calls for one person must follow each other.
func (p *CellPersons) Add(person uint32) {
	if p.Count > 0 && p.last == person {
		return
	}
	p.Count, p.last = p.Count+1, person
	p.Page.Add(p.units.Name(person))
}
