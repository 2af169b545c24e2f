package health

import "golang.org/x/sys/unix"

// clockIsSynchronized asks the kernel whether a time service keeps the clock right.
func clockIsSynchronized() (synchronized, known bool) {
	var t unix.Timex
	state, err := unix.Adjtimex(&t)
	const timeError = 5 // TIME_ERROR: not synchronized
	return state != timeError, err == nil
}
