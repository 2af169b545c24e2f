package engine

import (
	"errors"

	"spoor/engine/erasure"
	"spoor/engine/person"
	"spoor/segment/batch"
)

// ErrPersonLimit is returned for an unlink request that needs more persons than the store has room for.
var ErrPersonLimit = errors.New("the devices need new persons, but the project is at its limit of persons; see spoor doctor")

// addPersons applies an entry of n events or identify calls.
//
// A sort key has room for segment.MaxPersons, so what needs one more is refused. A later entry can make the refused ids known, for
// example by linking the device to a known user. A replay against that graph would then accept what other replicas have refused.
// So an entry that may reach the limit is treated like a deletion: no manifest is behind it, see erase.go.
func (db *DB) addPersons(index uint64, n int, apply func() (Result, error)) (Result, error) {
	if db.hasRoom(n) {
		return apply()
	}
	db.erasures.Lock()
	defer db.erasures.Unlock()
	result, err := apply()
	if err != nil {
		return result, err
	}
	db.mem.Lock()
	defer db.mem.Unlock()
	db.closeBefore(index, false)
	db.progress.applied.Store(index)
	return result, nil
}

func (db *DB) hasRoom(persons int) bool {
	x := db.state().identity
	x.RLock()
	defer x.RUnlock()
	return x.HasRoom(db.opts.MaxPersons, persons)
}

// admit gives a row its person before the next row is judged, and reports whether there was room.
func (db *DB) admit(guard *person.Guard, b *batch.Batch, row int) bool {
	x := db.state().identity
	x.Lock()
	defer x.Unlock()
	userID, anonID := idsOf(b, row)
	if !x.Admits(guard, db.opts.MaxPersons, userID, anonID) {
		return false
	}
	x.Observe(guard, userID, anonID)
	return true
}

// CheckUnlink returns ErrPersonLimit if there is no room for the persons that an unlink request would create.
func (db *DB) CheckUnlink(r *erasure.Request) error {
	if plan, known := db.state().identity.PlanUnlink([]byte(r.User), anonymousID(r)); known && !db.hasRoom(1+plan.Devices) {
		return ErrPersonLimit
	}
	return nil
}

// PersonLimitUsed returns the share of the limit of persons that is used up. From 1 on, new persons are refused.
func (db *DB) PersonLimitUsed() float64 {
	x := db.state().identity
	x.RLock()
	defer x.RUnlock()
	return x.Used(db.opts.MaxPersons)
}
