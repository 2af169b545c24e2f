package flags

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"sync"
	"time"

	"github.com/google/uuid"
)

// ExposureEvent is the name of the events that say who is in an experiment. Their properties are experiment, variant and assignedSplit.
const ExposureEvent = "experiment_viewed"

// Exposure says that somebody is in an experiment.
type Exposure struct {
	EventID    string
	Experiment string
	Variant    string
	Split      string
}

// maxExposed is how many exposures a node remembers. Others are stored again, and found to be duplicates.
const maxExposed = 200_000

// exposed are the exposures of a day that are stored for sure.
type exposed struct {
	mu  sync.Mutex
	day time.Time
	ids map[uuid.UUID]struct{}
}

func (x *exposed) has(day time.Time, id uuid.UUID) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	if !day.Equal(x.day) || len(x.ids) >= maxExposed {
		x.day = day
		x.ids = map[uuid.UUID]struct{}{}
	}
	_, isStored := x.ids[id]
	return isStored
}

func (x *exposed) add(day time.Time, ids []uuid.UUID) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, id := range ids {
		if day.Equal(x.day) {
			x.ids[id] = struct{}{}
		}
	}
}

// expose stores an event for each experiment among the first results, once for a person and UTC day.
func (f *Flags) expose(ctx context.Context, e *evaluation, first int, isUse bool) error {
	day := f.Now().UTC().Truncate(24 * time.Hour)
	var exposures []Exposure
	var ids []uuid.UUID
	for _, result := range e.results[:first] {
		if result.Experiment == "" || result.OnUse && !isUse {
			continue
		}
		id := exposureID(day, result.Experiment, e.id, result.Variant)
		if f.exposed.has(day, id) {
			continue
		}
		ids = append(ids, id)
		exposures = append(exposures, Exposure{id.String(), result.Experiment, result.Variant, result.Split})
	}
	if len(exposures) == 0 {
		return nil
	}
	if err := f.Expose(ctx, e.who, exposures); err != nil {
		return err
	}
	f.exposed.add(day, ids)
	return nil
}

// exposureID returns the same ID for the same day and person as the SDKs, so that an exposure counts once, whoever records it: a
// UUIDv8 with the time of the day, like a UUIDv7, and a hash.
func exposureID(day time.Time, experiment, id, variant string) (u uuid.UUID) {
	hash := sha256.New()
	for _, part := range []string{"exposure", experiment, id, variant} {
		hash.Write(binary.BigEndian.AppendUint64(nil, uint64(len(part))))
		hash.Write([]byte(part))
	}
	copy(u[6:], hash.Sum(nil))
	milliseconds := binary.BigEndian.AppendUint64(nil, uint64(day.UnixMilli()))
	copy(u[:6], milliseconds[2:])
	u[6] = u[6]&0x0f | 8<<4
	u[8] = u[8]&0x3f | 0x80
	return u
}
