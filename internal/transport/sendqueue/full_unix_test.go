//go:build unix

package sendqueue_test

import (
	"bytes"
	"syscall"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// The queue is empty, but the kernel's buffer is completely full.
func TestFullSocketQueuesInsteadOfClosing(t *testing.T) {
	conn, client := tcpPair(t)
	raw, err := conn.(syscall.Conn).SyscallConn()
	testkit.Must(t, err)
	out := newOutbox(conn, 1<<20, time.Minute)
	payload := make([]byte, 64<<10)
	testkit.Eventually(t, "the kernel's buffer is full", func() bool {
		testkit.Must(t, raw.Control(func(fd uintptr) {
			for err == nil {
				_, err = syscall.Write(int(fd), payload)
			}
		}))
		err = nil
		out.Put([]byte("y"))
		select {
		case <-out.Finished():
			t.Fatal("the outbox gave up")
		default:
		}
		return out.Backlog() > 0
	})
	if got := closeAndReadAll(t, out, conn, client, "last"); !bytes.HasSuffix(got, []byte("ylast")) {
		t.Errorf("the last of %d bytes are %q", len(got), got[max(0, len(got)-8):])
	}
}
