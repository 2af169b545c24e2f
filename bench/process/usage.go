package process

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// Usage is the resource usage of a process. It is known on Linux only, from /proc.
type Usage struct {
	CPU     time.Duration // user and system
	PeakRSS int64         // bytes
	Read    int64         // bytes read from files and connections
	Written int64         // bytes written to them
}

// ticksPerSecond is USER_HZ, which is 100 on all Linux systems that Go supports.
const ticksPerSecond = 100

// UsageOf returns the usage of a process; pid may be "self". ok is false if it is unknown.
func UsageOf(pid string) (Usage, error) {
	var u Usage
	stat, err := os.ReadFile("/proc/" + pid + "/stat")
	if err != nil {
		return u, err
	}
	// The name in parentheses may contain anything. User and system time are fields 14 and 15.
	fields := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))
	if len(fields) < 13 {
		return u, fmt.Errorf("read /proc/%s/stat: %d fields", pid, len(fields))
	}
	for _, f := range fields[11:13] {
		ticks, err := strconv.ParseInt(f, 10, 64)
		if err != nil {
			return u, fmt.Errorf("read /proc/%s/stat: %w", pid, err)
		}
		u.CPU += time.Duration(ticks) * time.Second / ticksPerSecond
	}
	peak, err := procField(pid, "status", "VmHWM:")
	if err != nil {
		return u, err
	}
	u.PeakRSS = peak << 10 // the file has kB
	if u.Read, err = procField(pid, "io", "rchar:"); err != nil {
		return u, err
	}
	u.Written, err = procField(pid, "io", "wchar:")
	return u, err
}

// ResetPeak resets the peak memory that the kernel keeps for a process.
func ResetPeak(pid string) error {
	return os.WriteFile("/proc/"+pid+"/clear_refs", []byte("5"), 0)
}

// procField returns the number after a name in a file in /proc.
func procField(pid, file, name string) (int64, error) {
	path := "/proc/" + pid + "/" + file
	text, err := os.ReadFile(path)
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(string(text)) {
		if rest, ok := strings.CutPrefix(line, name); ok {
			number, _, _ := strings.Cut(strings.TrimSpace(rest), " ")
			v, err := strconv.ParseInt(number, 10, 64)
			if err != nil {
				return 0, fmt.Errorf("read %s of %s: %w", name, path, err)
			}
			return v, nil
		}
	}
	return 0, fmt.Errorf("read %s: %s is missing", path, name)
}

// DiskUsage returns the number of files below dir and their size in bytes. Files may disappear meanwhile, as in a merge.
func DiskUsage(dir string) (files int, size int64, err error) {
	err = filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err == nil && !info.IsDir() {
			files++
			size += info.Size()
		}
		return err
	})
	return files, size, err
}
