package archive

// KeepsForReaders reports whether a replaced file is going to be deleted.
func (t *Archive) KeepsForReaders(key string) bool { return t.replaced.has(key) }

// CompareAtOnce sets how many events of a day are compared in memory.
func (t *Archive) CompareAtOnce(events int) { t.shop.sortAtOnce = events }

// PretendRows changes the number of events that the archive believes to have of each day.
func (t *Archive) PretendRows(rows int64) {
	for _, d := range t.days {
		d.Rows = rows
	}
}
