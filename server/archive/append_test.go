package archive_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"spoor/engine/erasure"
	"spoor/server/archive"
)

// visit sends an event of a user that happened some time ago.
func (w *world) visit(user string, ago time.Duration) {
	w.t.Helper()
	w.send("", `{"eventId":"v%d","eventName":"view","userId":%q,"timestamp":%q}`, w.db.AppliedIndex(), user, w.now.Add(-ago).Format(time.RFC3339))
}

// pass lets time pass, with a round at its end.
func (w *world) pass(d time.Duration) {
	w.t.Helper()
	w.now = w.now.Add(d)
	w.round()
}

func (w *world) eraseUser(user string) {
	w.erase(&erasure.Request{Kind: erasure.Person, User: user}, func(_, sent string) bool { return strings.Contains(sent, strconv.Quote(user)) })
}

func TestNewEventsAndTheirUsersArriveEveryInterval(t *testing.T) {
	w := newWorld(t, directory(t))
	w.at(0, 12)
	w.visit("u1", 0)
	w.round()
	w.checkEvents()

	w.pass(time.Minute)
	w.visit("u2", 0)
	w.visit("u2", -48*time.Hour) // its clock is wrong
	w.identify("u2", "phone-of-u2", "pro")
	w.pass(3 * time.Minute)
	require.EqualValues(t, 1, w.tier.Status().Events)
	require.EqualValues(t, 240, w.tier.Status().Lag)
	w.pass(time.Minute)
	w.checkEvents()
	require.Zero(t, w.tier.Status().Lag)
	require.Empty(t, w.tier.Status().Last)
	require.Len(t, w.table().Snapshots, 2, "one for both days")
	w.has(archive.IdentityTable, "u1", `u2 phone-of-u2 {"plan":"pro"}`)
	sealed, err := archive.Sealed(t.Context(), w.store, int32(day0.Unix()/86400))
	require.NoError(t, err)
	require.False(t, sealed, "the day must not move to object storage yet")
}

func TestSealingLeavesTheSmallFilesToRunningQueries(t *testing.T) {
	for _, isRestarted := range []bool{false, true} {
		w := newWorld(t, directory(t))
		w.at(0, 23)
		for range 3 {
			w.visit("u1", 0)
			w.pass(5 * time.Minute)
		}
		w.at(1, 1)
		w.visit("u1", 0)
		w.round()
		w.check(day0.AddDate(0, 0, 1))
		require.Len(t, w.days()[0].Files, 1)
		const small = "events/date=2026-05-01/hour=all/event=_rest/source=_rest/recent-"
		w.pass(59 * time.Minute)
		require.Len(t, w.keys(small), 3)
		if isRestarted {
			w.restart()
		}
		w.pass(time.Minute)
		require.Empty(t, w.keys(small))
	}
}

func TestAPendingDeletionDoesNotHoldUpNewEvents(t *testing.T) {
	w := newWorld(t, directory(t))
	w.at(0, 12)
	w.visit("gone", 0)
	w.round()
	w.eraseUser("gone")
	w.now = w.now.Add(time.Second)
	w.visit("u1", 0)
	w.pass(5 * time.Minute)
	require.EqualValues(t, 2, w.tier.Status().Events, "the store has as many as before")
	w.pass(time.Hour)
	w.checkEvents()
	require.NotContains(t, w.everything(), `"userId":"gone"`)
}

func TestADeletionReachesFilesThatWaitForReaders(t *testing.T) {
	for _, isRestarted := range []bool{false, true} {
		w := newWorld(t, directory(t))
		w.opts.EraseWithin = 20 * time.Minute
		w.restart()
		w.at(0, 23)
		w.visit("gone", 0)
		w.identify("gone", "phone-of-gone", "trait-of-gone")
		w.round()
		w.eraseUser("gone")
		w.at(1, 1)
		w.visit("u1", 0)
		w.round() // seals the day without them
		require.Contains(t, w.everything(), "trait-of-gone")
		if isRestarted {
			w.restart()
		}
		w.pass(10 * time.Minute)
		require.NotRegexp(t, `"userId":"gone"|of-gone`, w.everything())
	}
}

func TestARestoredStoreDoesNotSealAwayWhatOnlyTheArchiveHas(t *testing.T) {
	w := newWorld(t, directory(t))
	w.at(0, 12)
	w.visit("u1", 0)
	w.identify("u1", "only-in-the-archive", "pro")
	w.round()
	w.openStore()
	w.restart()
	w.at(0, 13)
	for i := range 5 { // a longer log, and more events
		w.send("", `{"eventId":"new-%d","eventName":"view","userId":"u2","timestamp":"2026-05-01T13:00:00Z"}`, i)
	}
	before := w.allDays()
	for _, later := range []time.Duration{0, time.Minute, 72 * time.Hour} {
		w.now = w.now.Add(later)
		require.ErrorIs(t, w.tier.Round(t.Context()), archive.ErrOlder)
	}
	require.Equal(t, before, w.allDays())
	require.Contains(t, w.everything(), "only-in-the-archive")
	require.Greater(t, w.tier.Status().Lag, 72*3600.0)
	require.Contains(t, w.tier.Check().Message, "spoor replay")
}

func TestARestoredStoreMustAdoptTheArchiveEvenIfDeletionsCouldExplainTheDifference(t *testing.T) {
	w := newWorld(t, directory(t))
	id := "store-1"
	w.opts.Store = func(context.Context) (string, error) { return id, nil }
	w.opts.Restored = func(context.Context, uint64) error {
		id = "store-2"
		return nil
	}
	w.restart()
	w.at(0, 12)
	for _, user := range []string{"gone", "gone", "gone", "lost"} {
		w.visit(user, 0)
	}
	w.round()
	lost := w.sent["v3"]

	w.openStore()
	w.restart()
	w.at(0, 13)
	w.visit("gone", 0)
	w.eraseUser("gone")
	require.ErrorContains(t, w.tier.Round(t.Context()), "--archive-adopt")
	for i := range 9 {
		w.send("", `{"eventId":"new-%d","eventName":"view","userId":"u2","timestamp":"2026-05-01T13:00:00Z"}`, i)
	}
	require.ErrorContains(t, w.tier.Round(t.Context()), "--archive-adopt", "although the log has caught up")
	w.opts.Adopt = true
	w.restart()
	require.ErrorContains(t, w.tier.Round(t.Context()), "1 of 4 events", "those of the deleted user are not missing")

	w.sendAll("", lost)
	w.round()
	w.checkEvents()
}

func TestDaysAreSealedWhileDeletionsKeepComing(t *testing.T) {
	w := newWorld(t, directory(t))
	w.at(0, 23)
	w.visit("u1", 0)
	w.round()
	w.at(1, 2)
	w.visit("gone", 0)
	w.eraseUser("gone")
	w.visit("u1", 0)
	w.restart() // applies the deletion in the first round
	w.round()
	w.check(day0.AddDate(0, 0, 1))
}

// Events arrive on time, late and from the future, while people are deleted, clocks go back, leaders change and the store fails.
func TestTheArchiveFollowsRandomHistories(t *testing.T) {
	t.Parallel()
	seeds := 3
	if n, err := strconv.Atoi(os.Getenv("SPOOR_ORACLE_WORLDS")); err == nil {
		seeds = n
	}
	for seed := range uint64(seeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			const enough = 1 << 30
			r := rand.New(rand.NewPCG(seed, 1))
			store := &breaking{Store: directory(t), left: enough, r: r}
			w := newWorld(t, store)
			w.at(1, 20)
			users := []string{"u0", "u1", "u2"}
			for step := range 60 {
				w.now = w.now.Add(time.Duration(1+r.IntN(40)) * time.Minute)
				for range r.IntN(4) {
					w.now = w.now.Add(time.Second)
					w.visit(users[r.IntN(len(users))], time.Duration(r.IntN(4)-1)*15*time.Hour)
				}
				switch r.IntN(12) {
				case 0:
					w.eraseUser(users[0])
					users = append(users[1:], fmt.Sprintf("u%d", 3+step))
				case 1:
					w.now = w.now.Add(-2 * time.Hour)
				case 2:
					w.restart()
				case 3:
					_, err := w.db.Checkpoint(t.Context())
					require.NoError(t, err)
				case 4, 5:
					store.left = r.IntN(25)
					_ = w.tier.Round(t.Context())
					store.left = enough
					_ = w.tier.Round(t.Context()) // may find the manifest that it wrote without an answer
				}
				w.pass(archive.DefaultInterval)
				if !w.tier.Status().Pending {
					w.checkEvents()
				}
			}
			w.pass(time.Hour)
			w.pass(30 * 24 * time.Hour)
			w.now = time.Now().Add(100 * time.Hour) // when orphans are old
			w.round()
			w.check(w.now)
		})
	}
}
