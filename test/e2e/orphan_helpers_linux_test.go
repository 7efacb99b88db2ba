package e2e

import (
	"os/exec"
	"syscall"
)

// killOnTestExit makes the kernel kill the process when the thread that started it exits, at
// the latest with the test binary. A test that times out runs no cleanup.
func killOnTestExit(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
}
