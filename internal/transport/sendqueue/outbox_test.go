package sendqueue_test

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/internal/transport/sendqueue"
)

// A socket keeps the deadline of the last write from the queue. Direct writes must still
// succeed after it has passed.
func TestDirectWriteIgnoresExpiredDeadline(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	testkit.Must(t, err)
	defer listener.Close()
	client, err := net.Dial("tcp", listener.Addr().String())
	testkit.Must(t, err)
	defer client.Close()
	conn, err := listener.Accept()
	testkit.Must(t, err)
	defer conn.Close()
	raw, err := conn.(*net.TCPConn).SyscallConn()
	testkit.Must(t, err)

	const writeTimeout = 500 * time.Millisecond
	out := newOutbox(conn, 64<<20, writeTimeout)
	testkit.Must(t, client.SetReadDeadline(time.Now().Add(testkit.WaitLimit)))
	frame := bytes.Repeat([]byte("x"), 64<<10)
	sent := 0
	for out.Backlog() == 0 { // until the kernel's buffer is full
		out.Put(frame)
		sent += len(frame)
	}
	_, err = io.CopyN(io.Discard, client, int64(sent))
	testkit.Must(t, err)
	testkit.Eventually(t, "the queue is empty and its deadline has passed", func() bool {
		return out.Backlog() == 0 && errors.Is(raw.Write(func(uintptr) bool { return true }), os.ErrDeadlineExceeded)
	})

	out.Put([]byte("later"))
	got := make([]byte, len("later"))
	_, err = io.ReadFull(client, got)
	testkit.Must(t, err)
	if string(got) != "later" {
		t.Fatalf("got %q", got)
	}
}

func newOutbox(conn net.Conn, maxBytes int, writeTimeout time.Duration) *sendqueue.Outbox {
	var out sendqueue.Outbox
	out.Init(conn, sendqueue.Limits{MaxBytes: maxBytes, WriteTimeout: writeTimeout}, noopOwner{})
	return &out
}

// noopOwner ignores all notifications.
type noopOwner struct{}

func (noopOwner) OnOverflow() {}
func (noopOwner) OnDrop()     {}
