//go:build e2e && unix

package test

import (
	"os/exec"
	"syscall"
)

// setProcessGroup runs cmd in a new process group, for killProcessGroup.
func setProcessGroup(cmd *exec.Cmd) { cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} }

// killProcessGroup kills the script and its child processes.
func killProcessGroup(cmd *exec.Cmd) {
	_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // fails if all have exited
}
