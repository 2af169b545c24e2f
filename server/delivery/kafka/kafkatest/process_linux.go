package kafkatest

import (
	"os/exec"
	"syscall"
)

// dieWithTest makes a process end when the test does, also if that is killed.
func dieWithTest(cmd *exec.Cmd) { cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} }
