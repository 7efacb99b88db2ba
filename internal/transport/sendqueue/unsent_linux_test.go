package sendqueue_test

import (
	"testing"
	"time"
)

// By default the kernel buffers megabytes for a client that does not read, outside the queue's
// limit.
func TestKernelSendBufferIsLimited(t *testing.T) {
	conn, client := tcpPair(t)
	out := newOutbox(conn, 64<<20, time.Minute)
	payload := make([]byte, 32<<20)
	out.Put(payload)
	if taken := len(payload) - out.Backlog(); taken == 0 || taken > 1<<20 {
		t.Errorf("the kernel accepted %d bytes", taken)
	}
	closeAndReadAll(t, out, conn, client, "last")
}
