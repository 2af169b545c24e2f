package destinations

import (
	"bytes"
	"compress/flate"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"time"

	"github.com/google/uuid"

	"spoor/engine/event"
	"spoor/engine/query"
	"spoor/index"
	"spoor/segment/batch"
)

// Events that tell a destination who enters and leaves its cohorts.
const (
	cohortEntered = "cohort_entered"
	cohortLeft    = "cohort_left"
)

const (
	cohortInterval = time.Minute
	cohortTimeout  = 30 * time.Second
	maxChanges     = 10_000 // that are in memory at once
	// maxMembersBytes bounds the set of members that a document can hold: compressed, it has some million people.
	maxMembersBytes = 8 << 20
)

// updateCohorts sends who has entered or left the cohorts of the destination since the last time. The log only has the
// members that the destination knows of, so nothing is queued while it is down. A cohort that cannot be read does not
// hold up events.
func (w *worker) updateCohorts(ctx context.Context) error {
	if len(w.to.Cohorts) == 0 || time.Since(w.cohortsAt) < cohortInterval {
		return nil
	}
	var unreadable error
	for _, name := range w.to.Cohorts {
		limited, cancel := context.WithTimeout(ctx, cohortTimeout)
		cohort, err := w.all.feed.Cohort(limited, name)
		cancel()
		if err != nil {
			unreadable = fmt.Errorf("cannot read the cohort %q: %w", name, err)
			continue
		}
		for more := true; more; {
			if more, err = w.updateCohort(ctx, name, cohort); err != nil {
				return err
			}
		}
	}
	w.cohortsAt = time.Now()
	w.note(func() { w.cohortErr = unreadable })
	return nil
}

func membersName(destination, cohort string) string { return destination + "/" + cohort }

// updateCohort sends up to maxChanges changes. It returns true if there may be more.
func (w *worker) updateCohort(ctx context.Context, name string, cohort *query.Cohort) (more bool, err error) {
	document := membersName(w.name, name)
	doc := w.all.members.Stored(document)
	known, err := readMembers(doc.Value, cohort)
	if err != nil {
		return false, err
	}
	var changes []*event.Row
	for person := range uint32(cohort.Identity.Persons()) {
		isMember := hasMember(cohort.Members, person)
		if isMember == known.Has(person) {
			continue
		}
		if len(changes) == maxChanges {
			more = true
			break
		}
		known[person>>6] ^= 1 << (person & 63)
		if e := w.changeOf(person, isMember, name, cohort); e != nil {
			// The same change has the same id, if it is sent again.
			change := fmt.Sprintf("%s %d %s %s", document, doc.Index, e.Name, e.Person)
			e.ID = []byte(uuid.NewSHA1(uuid.NameSpaceOID, []byte(change)).String())
			changes = append(changes, e)
		}
	}
	if len(changes) == 0 {
		return false, nil
	}
	if err := w.deliver(ctx, changes); err != nil {
		return false, err
	}
	clear(w.handled)
	saving, cancel := context.WithTimeout(ctx, saveTimeout)
	defer cancel()
	_, err = w.all.members.Put(saving, document, new(appendMembers(known)))
	return more, err
}

// changeOf returns the event for a person who has entered or left a cohort; nil if the person was deleted.
func (w *worker) changeOf(person uint32, isMember bool, name string, cohort *query.Cohort) *event.Row {
	userID, anonymousIDs := cohort.Identity.IDs(person, 1)
	if userID == nil && len(anonymousIDs) == 0 {
		return nil
	}
	now := w.all.Now().UnixMicro()
	e := &event.Row{
		Name: []byte(cohortLeft), UserID: userID, Person: []byte(cohort.Identity.Name(person)), Time: now, ReceivedAt: now,
		Leaves: []event.Leaf{{Path: "properties.cohort", Kind: batch.KindString, Text: []byte(name)}},
	}
	if isMember {
		e.Name = []byte(cohortEntered)
	}
	if userID == nil {
		e.AnonymousID = anonymousIDs[0]
	}
	return e
}

func hasMember(set index.Bits, person uint32) bool {
	return int(person>>6) < len(set) && set.Has(person)
}

func appendMembers(members index.Bits) []byte {
	var out bytes.Buffer
	w, _ := flate.NewWriter(&out, flate.BestSpeed) // fails only for an unknown level
	_ = binary.Write(w, binary.LittleEndian, []uint64(members))
	_ = w.Close()
	return out.Bytes()
}

// readMembers returns the members that the destination knows of, as the persons that they are now.
func readMembers(data []byte, cohort *query.Cohort) (index.Bits, error) {
	persons := cohort.Identity.Persons()
	members := index.NewBits(persons)
	if len(data) == 0 {
		return members, nil
	}
	raw, err := io.ReadAll(io.LimitReader(flate.NewReader(bytes.NewReader(data)), maxMembersBytes))
	if err != nil {
		return nil, fmt.Errorf("read the members that the destination knows of: %w", err)
	}
	for i := 0; i+8 <= len(raw); i += 8 {
		word := index.Bits{binary.LittleEndian.Uint64(raw[i:])}
		for bit := range uint32(64) {
			if person := uint32(i)*8 + bit; word.Has(bit) && int(person) < persons {
				members.Set(cohort.Identity.Person(person))
			}
		}
	}
	return members, nil
}
