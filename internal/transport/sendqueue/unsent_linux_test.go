package sendqueue_test

import (
	"testing"
	"time"
)

// The kernel took 2.5 MiB for a browser that read nothing, where no bound counts them.
func TestKernelSendBufferIsLimited(t *testing.T) {
	conn, client := tcpPair(t)
	out := newOutbox(conn, 64<<20, time.Minute)
	payload := make([]byte, 32<<20)
	out.Put(payload)
	if taken := len(payload) - out.Backlog(); taken == 0 || taken > 1<<20 {
		t.Errorf("the kernel has taken %d bytes", taken)
	}
	closeAndReadAll(t, out, conn, client, "last")
}
