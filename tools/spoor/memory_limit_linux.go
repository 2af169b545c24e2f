package main

import (
	"math"

	"golang.org/x/sys/unix"
)

// resourceLimit returns how many bytes fit into `ulimit -v` and `ulimit -d`; ok is false if neither is set.
func resourceLimit() (bytes int64, ok bool) {
	const reservedAddresses = 1200 << 20 // by the Go runtime, before it has allocated anything
	bytes = math.MaxInt64
	for resource, unusable := range map[int]int64{unix.RLIMIT_AS: reservedAddresses, unix.RLIMIT_DATA: 0} {
		var limit unix.Rlimit
		if unix.Getrlimit(resource, &limit) == nil && limit.Cur < math.MaxInt64 {
			bytes, ok = min(bytes, (int64(limit.Cur)-unusable)/3*2), true
		}
	}
	return bytes, ok
}
