package dashboards

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"time"

	"github.com/google/uuid"
	"golang.org/x/sync/errgroup"

	"spoor/bench/process"
	"spoor/internal/workload"
)

const (
	// batchEvents is the number of events of a request.
	batchEvents = 500
	// connections is how many requests with events are on their way at most.
	connections = 8

	batchPath = "/api/events/batch"
)

// fill stores the events that exist before the measurement.
func (m *measurement) fill(ctx context.Context) (events int64, err error) {
	g, err := workload.New(workload.Config{Events: m.Events, Seed: m.Seed, Until: time.Now()})
	if err != nil {
		return 0, err
	}
	senders, sending := errgroup.WithContext(ctx)
	senders.SetLimit(connections)
	for more := true; more && sending.Err() == nil; {
		var body []byte
		for range batchEvents {
			if body, more = g.Next(body); !more {
				break
			}
			body = append(body, '\n')
			events++
		}
		senders.Go(func() error { return m.client.Send(sending, http.MethodPost, batchPath, body) })
	}
	if err := senders.Wait(); err != nil {
		return 0, err
	}
	return events, m.client.Send(ctx, http.MethodPost, "/api/admin/compact", nil)
}

// send sends events that happen now at the configured rate until ctx ends. It returns how long each batch took, from when
// it was due.
func (m *measurement) send(ctx context.Context) (took []time.Duration, err error) {
	persons := &returning{config: workload.Config{Events: m.Events, Seed: m.Seed}}
	var mu sync.Mutex
	var failed error
	var requests sync.WaitGroup
	defer requests.Wait()
	free := make(chan struct{}, connections)
	pause := time.Second * batchEvents / time.Duration(m.Rate)
	for due := time.Now(); ; due = due.Add(pause) {
		body, err := persons.batch(due)
		if err != nil {
			return nil, err
		}
		_ = process.Sleep(ctx, time.Until(due)) // ctx is checked next
		select {
		case <-ctx.Done():
			requests.Wait()
			return took, failed
		case free <- struct{}{}:
		}
		requests.Go(func() {
			err := m.client.Send(ctx, http.MethodPost, batchPath, body)
			<-free
			mu.Lock()
			defer mu.Unlock()
			if err == nil {
				took = append(took, time.Since(due))
			} else if ctx.Err() == nil {
				failed = errors.Join(failed, err)
			}
		})
	}
}

// returning has new events of the people who are stored.
type returning struct {
	config workload.Config
	stream *workload.Generator
}

// batch returns events of a moment.
func (r *returning) batch(now time.Time) (body []byte, err error) {
	var e workload.Event
	for range batchEvents {
		for r.stream == nil || !r.stream.NextEvent(&e) {
			if r.stream, err = workload.New(r.config); err != nil {
				return nil, err
			}
		}
		e.ID = uuid.New()
		e.Time = now.UnixMilli()
		body = append(e.AppendJSON(body), '\n')
	}
	return body, nil
}
