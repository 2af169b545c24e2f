package engine

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"spoor/engine/erasure"
	"spoor/engine/event"
	"spoor/engine/person"
	"spoor/internal/vfs"
)

// idStore is a store that gets events by their ids alone.
type idStore struct {
	t     *testing.T
	db    *DB
	fs    *vfs.Mem
	limit int
	guard *person.Guard
	log   [][]byte
	sent  int
}

// idPair is a userId and an anonymousId.
type idPair [2]string

func newIDStore(t *testing.T, limit int, guard *person.Guard) *idStore {
	s := &idStore{t: t, fs: vfs.NewMem(), limit: limit, guard: guard}
	s.open()
	t.Cleanup(func() { require.NoError(t, s.db.Close()) })
	return s
}

func (s *idStore) open() {
	db, err := Open("store", Options{FS: s.fs, MaxPersons: s.limit, ManualCompaction: true, OnFatal: func(err error) { s.t.Errorf("fatal: %v", err) }})
	require.NoError(s.t, err)
	s.db = db
}

func (s *idStore) apply(entry []byte) Result {
	s.log = append(s.log, entry)
	return s.db.Apply(uint64(len(s.log)), entry)
}

func (s *idStore) guarded(entry []byte) []byte {
	if s.guard == nil {
		return entry
	}
	return append(AppendGuard(nil, s.guard), entry...)
}

func (s *idStore) send(events ...idPair) *EventsResult {
	var lines []byte
	for _, ids := range events {
		s.sent++
		lines = fmt.Appendf(lines, `{"eventId":"e%d","eventName":"e","timestamp":"2026-05-01T00:00:00Z"`, s.sent)
		for i, name := range []string{"userId", "anonymousId"} {
			if ids[i] != "" {
				lines = fmt.Appendf(lines, `,%q:%q`, name, ids[i])
			}
		}
		lines = append(lines, "}\n"...)
	}
	d := event.NewDecoder(event.DefaultLimits())
	require.NoError(s.t, d.AddAll(lines, "", nil, func(it event.Item) error {
		require.Nil(s.t, it.Reject)
		return nil
	}))
	result := s.apply(s.guarded(EventsEntry(nil, d.Seal(1_700_000_000_000_000))))
	require.NoError(s.t, result.Err)
	return result.Events
}

func (s *idStore) identify(userID, anonymousID string, traits ...event.Leaf) IdentifyResult {
	result := s.apply(s.guarded(IdentifyEntry(person.IdentifyCall{UserID: idOf(userID), AnonymousID: idOf(anonymousID), Time: int64(len(s.log)), Traits: traits})))
	require.NoError(s.t, result.Err)
	return result.Identify[0]
}

func (s *idStore) erase(kind erasure.Kind, user string) error {
	entry, err := EraseEntry(&erasure.Request{ID: fmt.Sprint("r", len(s.log)), Kind: kind, User: user})
	require.NoError(s.t, err)
	return s.apply(entry).Err
}

func (s *idStore) personOf(userID, anonymousID string) uint32 {
	number, _, ok := s.db.PersonOf(s.guard, idOf(userID), idOf(anonymousID))
	require.True(s.t, ok)
	return number
}

// requireSameAfterReplay saves the identity file ahead of the events, as a merge does, crashes, and applies the log again.
func (s *idStore) requireSameAfterReplay() {
	s.t.Helper()
	want := hashOf(s.t, s.db)
	require.NoError(s.t, s.db.commitCovered(edit{}, func() {}))
	crashed := s.fs.CrashClone(rand.New(rand.NewPCG(1, 2)))
	require.NoError(s.t, s.db.Close())
	s.fs = crashed
	s.open()
	for i, entry := range s.log {
		s.db.Apply(uint64(i+1), entry)
	}
	require.Equal(s.t, want, hashOf(s.t, s.db))
}

func devicesOf(userID string, from, to int) (events []idPair) {
	for i := from; i < to; i++ {
		events = append(events, idPair{userID, fmt.Sprint("d", i)})
	}
	return events
}

func TestAtTheLimitOnlyNewPersonsAreRefused(t *testing.T) {
	s := newIDStore(t, 3, nil)
	result := s.send(idPair{"ann", "phone"}, idPair{"", "tablet"}, idPair{"bob", ""}, idPair{"cyd", ""}, idPair{"", "tv"}, idPair{"ann", ""})
	require.Equal(t, []Refusal{NotRefused, NotRefused, NotRefused, PersonLimit, PersonLimit, NotRefused}, result.Refused)
	require.Equal(t, 4, result.Accepted)
	require.InDelta(t, 1, s.db.PersonLimitUsed(), 0)

	require.Nil(t, s.send(idPair{"dan", "tablet"}).Refused, "a known visitor signs up")
	require.Nil(t, s.send(idPair{"bob", "tv"}, idPair{"", "tv"}).Refused, "a known user has a new device")
	require.Equal(t, []Refusal{PersonLimit}, s.send(idPair{"eve", "phone"}).Refused, "a new user on the device of another")
	require.Equal(t, PersonLimit, s.identify("eve", "laptop").Refused)
	require.Equal(t, IdentifyResult{Linked: true}, s.identify("ann", "laptop"))
	require.ErrorIs(t, s.erase(erasure.Unlink, "ann"), ErrPersonLimit)
	require.Equal(t, s.personOf("ann", ""), s.personOf("", "laptop"))
	s.requireSameAfterReplay()

	require.NoError(t, s.erase(erasure.History, "ann"), "a deletion never fails")
	require.NoError(t, s.erase(erasure.Anonymise, "bob"))
	require.Equal(t, []Refusal{PersonLimit, PersonLimit, PersonLimit, NotRefused},
		s.send(idPair{"ann", ""}, idPair{"", "phone"}, idPair{"bob", ""}, idPair{"dan", ""}).Refused)
	s.requireSameAfterReplay()
}

func TestAReplayRefusesWhatALaterEntryMadeKnown(t *testing.T) {
	s := newIDStore(t, 1, nil)
	s.send(idPair{"ann", ""})
	require.Equal(t, []Refusal{PersonLimit}, s.send(idPair{"", "phone"}).Refused)
	s.identify("ann", "phone")
	s.requireSameAfterReplay()
}

func TestDevicesHaveALimit(t *testing.T) {
	s := newIDStore(t, 2, nil)
	result := s.send(devicesOf("ann", 0, 17)...)
	require.Equal(t, 16, result.Accepted)
	require.Equal(t, PersonLimit, result.Refused[16])
	require.InDelta(t, 1, s.db.PersonLimitUsed(), 0)
	require.Nil(t, s.send(idPair{"ann", "d15"}).Refused)
}

func TestAGuardStopsACrowdedUser(t *testing.T) {
	const allowed = person.MaxPlausibleDevices + 1
	s := newIDStore(t, 0, &person.Guard{SharedAccounts: []string{"shop"}})
	s.send(idPair{"ann", "tablet"}, idPair{"kiosk", "tablet"}, idPair{"bob", "phone"})
	s.send(devicesOf("kiosk", 0, 500)...)
	s.send(devicesOf("shop", 500, 700)...)
	s.send(idPair{"kiosk", "phone"}, idPair{"kiosk", "tablet"}, idPair{"cyd", "d499"})
	require.False(t, s.identify("kiosk", "d498").Linked)
	check := func() {
		kiosk := s.personOf("kiosk", "")
		require.Equal(t, kiosk, s.personOf("kiosk", fmt.Sprint("d", allowed-1)))
		require.NotEqual(t, kiosk, s.personOf("kiosk", fmt.Sprint("d", allowed)))
		require.Equal(t, kiosk, s.personOf("kiosk", "tablet"), "a device that the user had before")
		require.Equal(t, s.personOf("bob", ""), s.personOf("kiosk", "phone"))
		require.Equal(t, s.personOf("cyd", ""), s.personOf("kiosk", "d499"))
		require.Equal(t, s.personOf("shop", ""), s.personOf("", "d699"))
		require.Equal(t, []person.SharedUser{{UserID: "kiosk", Devices: allowed}}, s.db.SharedUsers(s.guard))
	}
	check()
	s.requireSameAfterReplay()
	check()
}

func TestEntriesWithoutAGuardKeepTheirMeaning(t *testing.T) {
	s := newIDStore(t, 0, nil)
	s.send(devicesOf("kiosk", 0, 200)...)
	require.EqualValues(t, 1, EntryVersion(s.log[0]))
	s.guard = &person.Guard{}
	s.send(devicesOf("kiosk", 0, 300)...)
	require.EqualValues(t, 8, EntryVersion(s.log[1]))
	s.requireSameAfterReplay()
	require.Equal(t, []person.SharedUser{{UserID: "kiosk", Devices: 200}}, s.db.SharedUsers(s.guard))
}

func TestRandomLinksAreTheSameAfterAReplay(t *testing.T) {
	for seed := range uint64(20) {
		r := rand.New(rand.NewPCG(seed, 1))
		s := newIDStore(t, []int{0, 60}[seed%2], &person.Guard{})
		s.send(devicesOf("u0", 100, 195)...)
		ids := func() idPair {
			user, device := fmt.Sprint("u", r.IntN(2)*r.IntN(40)), fmt.Sprint("d", r.IntN(110))
			return []idPair{{user, device}, {user, device}, {user, ""}, {"", device}}[r.IntN(4)]
		}
		for range 80 {
			s.guard = &person.Guard{}
			if r.IntN(10) == 0 {
				s.guard.SharedAccounts = []string{"u0"}
			}
			if call := ids(); r.IntN(3) == 0 {
				s.identify(call[0], call[1])
			} else {
				s.send(call, ids(), ids())
			}
		}
		s.requireSameAfterReplay()
	}
}

func TestAMergeKeepsTheConsentOfTheUser(t *testing.T) {
	user := map[string]bool{"analytics": true, "ads": false}
	device := map[string]bool{"analytics": false, "ads": true, "v1.mail": false}
	for guard, want := range map[*person.Guard]map[string]bool{nil: device, {}: {"analytics": true, "ads": false, "v1.mail": false}} {
		s := newIDStore(t, 0, guard)
		s.identify("ann", "", person.ConsentLeaves(user)...)
		s.identify("", "phone", person.ConsentLeaves(device)...)
		s.send(idPair{"ann", "phone"})
		require.Equal(t, want, s.db.Consent([]byte("ann"), nil).Person)
		s.requireSameAfterReplay()
	}
}
