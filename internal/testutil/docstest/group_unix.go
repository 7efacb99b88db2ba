//go:build unix

package docstest

import (
	"os/exec"
	"syscall"
)

// setProcessGroup runs cmd in a new process group, for KillProcessGroup.
func setProcessGroup(cmd *exec.Cmd) { cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} }

// KillProcessGroup kills the script and its child processes.
func KillProcessGroup(cmd *exec.Cmd) {
	_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // fails if all have exited
}
