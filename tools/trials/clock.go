//go:build linux

package main

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// clockVariable names the file with the difference, in nanoseconds, between a process's clock and the machine's.
const clockVariable = "SPOOR_TRIALS_CLOCK"

// build compiles the source of spoor in a directory. Its time.Now follows a clock that the trials can set. Nothing else is
// different: the compiler gets a changed copy of the package time.
func build(source, binary string) error {
	if _, err := os.Stat(binary); err == nil { // somebody repeats a scenario
		return nil
	}
	out, err := command(source, "go", "env", "GOROOT")
	if err != nil {
		return err
	}
	packageDir := filepath.Join(strings.TrimSpace(out), "src", "time")
	original, err := os.ReadFile(filepath.Join(packageDir, "time.go"))
	if err != nil {
		return err
	}
	const reading = "sec, nsec, mono := runtimeNow()\n"
	changed := strings.Replace(string(original), "func Now() Time {\n\t"+reading, "func Now() Time {\n\t"+reading+"\tsec, nsec = trialShift(sec, nsec)\n", 1)
	if changed == string(original) {
		return errors.New("this version of Go reads the clock in another way: adapt build in tools/trials/clock.go")
	}
	dir, err := os.MkdirTemp("", "trials")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	replace := map[string]string{}
	for name, text := range map[string]string{"time.go": changed, "trial.go": shiftSource} {
		file := filepath.Join(dir, name)
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			return err
		}
		replace[filepath.Join(packageDir, name)] = file
	}
	overlay, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return err
	}
	list := filepath.Join(dir, "overlay.json")
	if err := os.WriteFile(list, overlay, 0o644); err != nil {
		return err
	}
	_, err = command(source, "go", "build", "-overlay", list, "-o", binary, "./tools/spoor")
	return err
}

// buildCommit is build for an earlier commit of the source.
func buildCommit(source, commit, binary string) error {
	dir, err := os.MkdirTemp("", "trials")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if _, err := command(source, "sh", "-ec", fmt.Sprintf("git archive %s | tar -x -C %s", commit, dir)); err != nil {
		return err
	}
	return build(dir, binary)
}

const shiftSource = `package time

import (
	"syscall"
	"unsafe"
)

var trialClock = func() *int64 {
	name, ok := syscall.Getenv("` + clockVariable + `")
	if !ok {
		return new(int64)
	}
	fd, err := syscall.Open(name, syscall.O_RDONLY, 0)
	if err != nil {
		panic("open the clock " + name + ": " + err.Error())
	}
	page, err := syscall.Mmap(fd, 0, 8, syscall.PROT_READ, syscall.MAP_SHARED)
	if err != nil {
		panic("map the clock " + name + ": " + err.Error())
	}
	syscall.Close(fd)
	return (*int64)(unsafe.Pointer(&page[0]))
}()

func trialShift(sec int64, nsec int32) (int64, int32) {
	if trialClock == nil { // while the package starts
		return sec, nsec
	}
	shifted := int64(nsec) + *trialClock%1e9
	sec += *trialClock / 1e9
	switch {
	case shifted < 0:
		sec, shifted = sec-1, shifted+1e9
	case shifted >= 1e9:
		sec, shifted = sec+1, shifted-1e9
	}
	return sec, int32(shifted)
}
`

func command(dir, name string, args ...string) (string, error) {
	cmd := exec.Command(name, args...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	var problems strings.Builder
	cmd.Stderr = &problems
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s %s: %w: %s", name, strings.Join(args, " "), err, problems.String())
	}
	return string(out), nil
}

// A clock is the clock of one machine.
type clock struct {
	file string
	page []byte
}

func newClock(file string) (*clock, error) {
	if err := os.WriteFile(file, binary.NativeEndian.AppendUint64(nil, 0), 0o644); err != nil {
		return nil, err
	}
	f, err := os.OpenFile(file, os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	page, err := unix.Mmap(int(f.Fd()), 0, 8, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	return &clock{file, page}, err
}

// set moves the clock by d from the right time.
func (c *clock) set(d time.Duration) {
	atomic.StoreInt64((*int64)(unsafe.Pointer(&c.page[0])), int64(d))
}
