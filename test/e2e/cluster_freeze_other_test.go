//go:build !unix

package e2e

import "testing"

// freeze requires Unix signals.
func (n *clusterNode) freeze(t testing.TB) (thaw func()) {
	t.Fatal("this test pauses a process with SIGSTOP: run it on a Unix system")
	return nil
}
