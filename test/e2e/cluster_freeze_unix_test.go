//go:build unix

package e2e

import (
	"errors"
	"syscall"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// freeze pauses the process, like a machine that is swapping or being migrated. Its connections
// stay open. It resumes when thaw is called or the test ends.
func (n *clusterNode) freeze(t testing.TB) (thaw func()) {
	t.Helper()
	process := n.cmd.Process
	if err := process.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	thaw = func() { _ = process.Signal(syscall.SIGCONT) } // fails if the process has exited
	t.Cleanup(thaw)
	for { // on a busy machine, some threads go on running after the signal
		_, err := syscall.Wait4(process.Pid, nil, syscall.WUNTRACED, nil)
		if !errors.Is(err, syscall.EINTR) {
			testkit.Must(t, err)
			return thaw
		}
	}
}
