package sendqueue_test

import (
	"testing"
	"time"
)

// The kernel took 2.5 MiB for a browser that read nothing, where no bound counts them.
func TestWhatABrowserDoesNotReadWaitsWhereItIsBounded(t *testing.T) {
	conn, browser := tcpPair(t)
	out := newOutbox(conn, 64<<20, time.Minute)
	much := make([]byte, 32<<20)
	out.Put(much)
	if taken := len(much) - out.Backlog(); taken == 0 || taken > 1<<20 {
		t.Errorf("the kernel has taken %d bytes", taken)
	}
	closed(t, out, conn, browser, "last")
}
