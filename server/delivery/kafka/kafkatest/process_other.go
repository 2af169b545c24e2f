//go:build !linux

package kafkatest

import "os/exec"

func dieWithTest(*exec.Cmd) {}
