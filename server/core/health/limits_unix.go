//go:build unix

package health

import "golang.org/x/sys/unix"

// openFilesLimit returns how many files this process may open.
func openFilesLimit() (limit uint64, known bool) {
	var r unix.Rlimit
	err := unix.Getrlimit(unix.RLIMIT_NOFILE, &r)
	return uint64(r.Cur), err == nil //nolint:unconvert // the types differ between systems
}
