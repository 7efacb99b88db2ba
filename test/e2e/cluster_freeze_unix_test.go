//go:build unix

package e2e

import (
	"syscall"
	"testing"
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
	return thaw
}
