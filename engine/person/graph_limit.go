package person

// devicesPerPerson times the limit of persons is the limit of entries in the chains, of which each anonymousId has one or two.
// That is 2^30, so AnonRef fits into 32 bits, and deletions, which add entries without asking, have three times as many left.
const devicesPerPerson = 8

// HasRoom reports whether n more events fit into a graph of at most limit persons, whatever their ids. The caller holds the lock.
func (x *Graph) HasRoom(limit, n int) bool {
	return len(x.canon)+n <= limit && len(x.chain)+n <= devicesPerPerson*limit
}

// Admits reports whether an event with these ids fits into a graph of at most limit persons. A known person does, unless it got
// its ordinal beyond the limit: deleting a history needs a new one, and never fails. The caller holds the lock.
func (x *Graph) Admits(g *Guard, limit int, userID, anonID []byte) bool {
	if _, known := lookUp(x.anons, anonID); anonID != nil && !known && len(x.chain) >= devicesPerPerson*limit {
		return false
	}
	if person, known := x.Next(g, userID, anonID); known {
		return int(person) < limit
	}
	return len(x.canon) < limit
}

// Used returns the share of the limit that is used up, by persons or by devices. The caller holds the lock.
func (x *Graph) Used(limit int) float64 {
	return float64(max(len(x.canon), len(x.chain)/devicesPerPerson)) / float64(limit)
}
