package main

import (
	"cmp"
	"context"
	"log/slog"
	"math"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"time"

	"github.com/KimMachineGun/automemlimit/memlimit"

	"spoor/engine/query/budget"
	"spoor/server/core/admission"
	"spoor/server/core/tasks"
)

const (
	// minMemory is the least with which a server can decode one request of the largest size.
	minMemory = 128 << 20
	// Without --memory, the server takes these shares of a container, or else of the machine, which it may share with others.
	containerShare = 0.9
	machineShare   = 0.5
	// unknownMemory is the limit if neither can be found out.
	unknownMemory = 1 << 30
	// defaultStoreBytes is the most that recent events and caches take without --memory. Beyond it, the page cache does as well.
	defaultStoreBytes = 256 << 20
	// fixedBytes do not shrink with the limit, such as the largest request and the statistics of sources. A small server takes them
	// from the share of recent events and caches, down to minStoreBytes.
	fixedBytes    = 256 << 20
	minStoreBytes = 32 << 20
)

// memoryPlan divides the memory of the process. All fields are bytes.
type memoryPlan struct {
	total int64
	// heap is the limit of the Go runtime. The rest is for the program, sockets, and SQLite.
	heap int64
	// Parts of the heap. The third part is for request bodies, compactions, persons, and the caches of queries.
	store, queries int64
	// isHard is set if the kernel kills the process beyond the total.
	isHard bool
}

// planMemory divides the value of --memory, or without one a share of what there is.
func planMemory(flag int64) memoryPlan {
	available, isHard := availableMemory()
	p := divideMemory(flag, available)
	p.isHard = isHard && p.total >= available
	return p
}

func divideMemory(flag, available int64) memoryPlan {
	total := max(cmp.Or(flag, available), minMemory)
	store := min(total/4, max((total-fixedBytes)/3, minStoreBytes))
	if flag == 0 {
		store = min(store, defaultStoreBytes)
	}
	return memoryPlan{total: total, heap: total / 4 * 3, store: store, queries: total / 4}
}

// availableMemory returns the default for --memory, and whether it comes from a limit that the kernel enforces.
func availableMemory() (bytes int64, isHard bool) {
	bytes = unknownMemory
	machine, err := memlimit.FromSystem()
	if err == nil {
		bytes = int64(machineShare * float64(machine))
	}
	if container, err := memlimit.FromCgroup(); err == nil && container < machine {
		bytes, isHard = int64(containerShare*float64(container)), true
	}
	if limit, ok := resourceLimit(); ok && limit < bytes {
		return limit, true
	}
	return bytes, isHard
}

// enforce makes the garbage collector keep the heap within its limit, and ends queries that drive it beyond, until stop is called.
// It tells the breaker how hard that is. With keepsRuntimeLimit, the operator has set GOMEMLIMIT.
//
// The IDs of persons and the filters of eventIds grow with the data. If they fill the heap, the server would collect garbage all the
// time. So unless the kernel would kill it, it takes more, and warns.
func (p memoryPlan) enforce(queries *budget.Pool, breaker *admission.Breaker, log *slog.Logger, keepsRuntimeLimit bool) (stop func()) {
	const interval, keptFor, warnEvery = 20 * time.Millisecond, 5 * time.Second, 10 * time.Minute
	ctx, cancel := context.WithCancel(context.Background())
	var watching sync.WaitGroup
	watching.Go(func() {
		sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
		var warned, measured, stepped time.Time
		var gc gcMeter
		var kept, least int64 // what stays in use throughout keptFor is not that of a request
		for limit := int64(0); ; {
			metrics.Read(sample)
			live := int64(sample[0].Value.Uint64())
			queries.Watch(live, p.heapLimit(kept))
			if time.Since(stepped) >= admission.BreakerInterval {
				stepped = time.Now()
				breaker.Step(admission.Pressure{Collecting: gc.share(), IsHeapFull: p.isFullOfRequests(live, kept)})
			}
			least = min(least, live-queries.Stats().Used)
			if time.Since(measured) > keptFor {
				kept, least, measured = least, math.MaxInt64, time.Now()
			}
			if next := p.heapLimit(kept); next != limit && !keepsRuntimeLimit {
				limit = next
				debug.SetMemoryLimit(limit)
			}
			if kept > p.heap && time.Since(warned) > warnEvery {
				warned = time.Now()
				log.Warn("the server needs more memory than its limit; raise --memory", "heap_bytes", live, "limit_bytes", p.total)
			}
			if !tasks.Sleep(ctx, interval) {
				return
			}
		}
	})
	return func() {
		cancel()
		watching.Wait()
	}
}

// heapLimit returns the limit of the runtime if so many bytes stay in use apart from queries.
func (p memoryPlan) heapLimit(kept int64) int64 {
	if p.isHard {
		return p.heap
	}
	return max(p.heap, kept+kept/4)
}

// isFullOfRequests reports whether the kernel may soon kill the process, and pausing clients would prevent that. kept bytes of the live
// heap stay in use whatever they do.
func (p memoryPlan) isFullOfRequests(live, kept int64) bool {
	return p.isHard && live > p.heap-p.heap/16 && kept < p.heap-p.heap/8
}

// gcMeter measures how much of the time the garbage collector runs.
type gcMeter struct {
	seconds float64 // of all processors, as of read
	unspent float64 // seconds on the clock that were not reported yet
	read    time.Time
}

// share returns the share of the time since the last call. The collector works on all processors that are idle, so its share of their
// time is about that of the clock. The runtime counts a cycle when it ends; a long one is spread over the following calls.
func (m *gcMeter) share() float64 {
	sample := []metrics.Sample{{Name: "/cpu/classes/gc/total:cpu-seconds"}}
	metrics.Read(sample)
	seconds, passed := sample[0].Value.Float64(), time.Since(m.read).Seconds()
	m.unspent += (seconds - m.seconds) / float64(runtime.GOMAXPROCS(0))
	m.seconds, m.read = seconds, time.Now()
	spent := min(m.unspent, passed)
	m.unspent -= spent
	return spent / passed
}
