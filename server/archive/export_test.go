package archive

// KeepsForReaders reports whether a replaced file is going to be deleted.
func (t *Archive) KeepsForReaders(key string) bool { return t.replaced.has(key) }
