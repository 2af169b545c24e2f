package admission_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"spoor/server/core/admission"
)

func newController() *admission.Controller {
	return admission.New(admission.Options{
		BodyBytes: 800, MaxInFlight: 8, MaxQueries: 1, MaxExports: 1, MaxWait: 2 * time.Second, MaxQueryWait: 2 * time.Second,
		CommitLatency: func() time.Duration { return 0 },
	})
}

func TestABusyKeyLeavesMemoryForOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newController()
		busy := c.Ticket(admission.Client{Key: "busy"})
		quiet := c.Ticket(admission.Client{Key: "quiet"})
		require.NoError(t, busy.ReserveBody(800))
		start := time.Now()
		var refused *admission.BusyError
		require.ErrorAs(t, busy.ReserveBody(1), &refused)
		require.Equal(t, admission.BodyMemory, refused.Resource)
		require.Equal(t, time.Second, refused.RetryAfter)
		require.Equal(t, 2*time.Second, time.Since(start))
		require.NoError(t, quiet.ReserveBody(100))
		busy.Release()
		quiet.Release()
		require.Equal(t, admission.Stats{Overloaded: 1}, c.Stats())
	})
}

func TestATicketGivesEverythingBackWhereverItStops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newController()
		for range 100 {
			ticket := c.Ticket(admission.Client{Key: "key"})
			require.NoError(t, ticket.ReserveBody(10))
			require.NoError(t, ticket.StartDecoding(10, true))
			ticket.GrowBody(40)
			ticket.DecodingDone()
			ticket.DecodingDone()
			ticket.Release()
			ticket.Release()
		}
		waiting := make([]admission.Ticket, 9)
		for i := range waiting {
			waiting[i] = c.Ticket(admission.Client{Key: "key"})
			err := waiting[i].StartDecoding(10, false)
			waiting[i].DecodingDone()
			require.Equal(t, i == 8, err != nil, "a ninth request on the way to the log")
		}
		for i := range waiting {
			waiting[i].Release()
		}
		require.Equal(t, admission.Stats{Overloaded: 1}, c.Stats())
	})
}

func TestExportsAreRefusedAtOnce(t *testing.T) {
	c := newController()
	done, err := c.StartExport()
	require.NoError(t, err)
	_, err = c.StartExport()
	require.EqualError(t, err, "too many exports: the limit is 1")
	done()
	done, err = c.StartExport()
	require.NoError(t, err)
	done()
}
