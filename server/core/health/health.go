// Package health checks what a server needs from its machine, and says what to do. A running server checks itself
// for `spoor doctor`, which checks the directory of a stopped server in the same way.
package health

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"time"

	"spoor/internal/vfs"
)

// Status is the result of a check.
type Status string

// Statuses.
const (
	OK      Status = "ok"
	Warning Status = "warning" // it works, but not as it should
	Problem Status = "problem" // it does not work, is about to stop, or is unsafe
)

// Check is one finding.
type Check struct {
	Name    string `json:"name"`
	Status  Status `json:"status"`
	Message string `json:"message"`
	Fix     string `json:"fix,omitempty"` // what to do
}

// Limits of the checks.
const (
	leastFreeBytes = 1 << 30
	goodFreeBytes  = 10 << 30
	leastOpenFiles = 1024
	goodOpenFiles  = 16_384 // for 8192 connections, and the files
)

// Machine checks the data directory, the clock and the limits of this process.
func Machine(dataDir string) []Check {
	return []Check{diskSpace(dataDir), permissions(dataDir), openFiles(openFilesLimit()), clock(clockIsSynchronized())}
}

func diskSpace(dir string) Check {
	c := Check{Name: "disk space"}
	free, err := vfs.OS().FreeBytes(dir)
	if err != nil {
		c.Status, c.Message = Problem, err.Error()
		c.Fix = "Check that the disk is mounted."
		return c
	}
	c.Status = OK
	c.Message = fmt.Sprintf("%.1f GB free in %s", float64(free)/1e9, dir)
	if free < goodFreeBytes {
		c.Status = Warning
		c.Fix = "Enlarge the disk or delete other files, such as old backups. To need less, see spoor retention set."
	}
	if free < leastFreeBytes {
		c.Status = Problem
	}
	return c
}

// permissions checks that the process can write the data, and that other users cannot read it.
func permissions(dir string) Check {
	c := Check{Name: "permissions", Status: OK, Message: "only this user can read " + dir}
	info, err := os.Stat(dir)
	if err != nil {
		return Check{Name: c.Name, Status: Problem, Message: err.Error(), Fix: "Give the user who runs Spoor access to the directory."}
	}
	probe, err := os.CreateTemp(dir, ".doctor-*")
	if err != nil {
		return Check{
			Name: c.Name, Status: Problem, Message: fmt.Sprintf("cannot write to %s: %v", dir, err),
			Fix: "Give the directory to the user who runs Spoor: chown -R USER " + dir,
		}
	}
	_ = probe.Close()
	_ = os.Remove(probe.Name())
	if foreign := firstForeign(dir); foreign != "" {
		return Check{
			Name: c.Name, Status: Problem, Message: "cannot open " + foreign,
			Fix: "Give all files to the user who runs Spoor: chown -R USER " + dir,
		}
	}
	if runtime.GOOS != "windows" && info.Mode().Perm()&0o007 != 0 {
		c.Status = Warning
		c.Message = fmt.Sprintf("all users of this machine can open %s (%s)", dir, info.Mode().Perm())
		c.Fix = "chmod 700 " + dir
	}
	return c
}

// firstForeign returns a file that this process cannot open, or "".
func firstForeign(dir string) (name string) {
	_ = filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			var f *os.File
			if f, err = os.Open(path); err == nil {
				return f.Close()
			}
		}
		if os.IsPermission(err) {
			name = path
			return fs.SkipAll
		}
		return nil // such as a file that was deleted meanwhile
	})
	return name
}

func openFiles(limit uint64, known bool) Check {
	c := Check{Name: "open files", Status: OK, Message: fmt.Sprintf("the limit is %d", limit)}
	if !known {
		c.Message = "there is no limit to check on this system"
		return c
	}
	if limit < goodOpenFiles {
		c.Status = Warning
		c.Message += "; many connections and segments need more"
		c.Fix = "Set LimitNOFILE=65536 in the systemd unit, or run ulimit -n 65536."
	}
	if limit < leastOpenFiles {
		c.Status = Problem
	}
	return c
}

func clock(synchronized, known bool) Check {
	c := Check{Name: "clock", Status: OK, Message: "synchronized, " + time.Now().UTC().Format("2006-01-02 15:04:05 UTC")}
	if !known {
		c.Message = time.Now().UTC().Format("2006-01-02 15:04:05 UTC") + "; compare it with yours"
	} else if !synchronized {
		c.Status = Warning
		c.Message = time.Now().UTC().Format("2006-01-02 15:04:05 UTC") + ", but nothing synchronizes it"
		c.Fix = "Switch on NTP: timedatectl set-ntp true"
	}
	return c
}
