//go:build unix

package subprocess

import (
	"io"
	"os/exec"
	"strconv"
	"syscall"
)

// guard kills a process group if this process dies before it calls dismiss. SIGKILL cannot be
// forwarded, so the command would survive a CI runner or an outer wrapper that kills our group.
// Without a shell there is no guard.
func guard(group int) (dismiss func()) {
	sh := exec.Command("/bin/sh", "-c", "read -r line || kill -s KILL -- -"+strconv.Itoa(group))
	sh.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	alive, err := sh.StdinPipe()
	if err != nil || sh.Start() != nil {
		return func() {}
	}
	return func() {
		_, _ = io.WriteString(alive, "\n") // both fail only if the guard was killed
		_ = sh.Wait()
	}
}
