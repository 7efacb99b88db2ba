package inproc

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
)

// chunkedConn is a connection that returns data in chunks of a fixed size.
type chunkedConn struct {
	net.Conn
	data  []byte
	chunk int
}

func (s *chunkedConn) Read(p []byte) (int, error) {
	if len(s.data) == 0 {
		return 0, io.EOF
	}
	n := copy(p, s.data[:min(s.chunk, len(s.data))])
	s.data = s.data[n:]
	return n, nil
}

// readAll taps the sid 1 with h and writes what nats.go would read to rest.
func readAll(data []byte, chunk, buffer int, h Handler, rest io.Writer) {
	tap := NewTap(nil)
	tap.subs["1"] = &subscription{h, &nats.Conn{}}
	c, p := &conn{Conn: &chunkedConn{data: data, chunk: chunk}, tap: tap}, make([]byte, buffer)
	for {
		n, err := c.Read(p)
		if err != nil {
			return
		}
		_, _ = rest.Write(p[:n])
	}
}

// transcript returns the stream with each tapped message replaced by its fields.
func transcript(t *testing.T, data []byte, chunk, buffer int) string {
	var out bytes.Buffer
	busy := false
	readAll(data, chunk, buffer, Handler{
		Message: func(m *Msg) { busy = true; fmt.Fprintf(&out, "<%s|%s|%s|%s>", m.Subject, m.Reply, m.Header, m.Data) },
		Idle:    func() { busy = false },
	}, writerFunc(func(p []byte) {
		if busy {
			t.Errorf("nats.go read %q before Idle was called", p)
		}
		out.Write(p)
	}))
	if busy {
		t.Error("Idle was not called at the end")
	}
	return out.String()
}

type writerFunc func([]byte)

func (f writerFunc) Write(p []byte) (int, error) { f(p); return len(p), nil }

var streams = map[string]string{
	"INFO {}\r\nMSG a 1 2\r\nhi\r\nPONG\r\n":                      "INFO {}\r\n<a|||hi>PONG\r\n",
	"HMSG a 1 r 12 14\r\nNATS/1.0\r\n\r\nhi\r\nMSG b 1 0\r\n\r\n": "<a|r|NATS/1.0\r\n\r\n|hi><b|||>",
	"MSG a 2 14\r\nMSG a 1 1\r\nx\r\n\r\nMSG a 1  r\t1\r\ny\r\n":  "MSG a 2 14\r\nMSG a 1 1\r\nx\r\n\r\n<a|r||y>",
	"MSG a 1 6\r\nPING\r\n\r\n-ERR 'x'\r\n":                       "<a|||PING\r\n>-ERR 'x'\r\n",
	"HMSG a 1 3 2\r\nMSG a 1 -1\r\nMSG 1 1\r\n":                   "HMSG a 1 3 2\r\nMSG a 1 -1\r\nMSG 1 1\r\n",
	"MSG a 1 5\r\ncut": "",
}

func TestReadSplitsStreamInOrder(t *testing.T) {
	for in, want := range streams {
		for chunk := 1; chunk <= len(in); chunk++ {
			if got := transcript(t, []byte(in), chunk, 1+chunk%7*3); got != want {
				t.Fatalf("%q in chunks of %d: got %q, want %q", in, chunk, got, want)
			}
		}
	}
}

func FuzzRead(f *testing.F) {
	for in := range streams {
		f.Add([]byte(in), uint8(3), uint8(5))
	}
	f.Fuzz(func(t *testing.T, data []byte, chunk, buffer uint8) {
		whole := transcript(t, data, len(data), len(data)+1)
		if chunked := transcript(t, data, int(chunk)+1, int(buffer)+1); chunked != whole {
			t.Fatalf("in chunks %q, whole %q", chunked, whole)
		}
	})
}

func TestBacklogIsReportedOnlyForLongQueue(t *testing.T) {
	one := "MSG a 1 200\r\n" + strings.Repeat("x", 200) + "\r\n"
	data := []byte(strings.Repeat(one, 2*backlogBytes/len(one)))
	for chunk, want := range map[int]bool{len(one): false, chunkBytes: true, 64 << 10: true} {
		backlog, messages, idles := false, 0, 0
		readAll(data, chunk, 512, Handler{
			Message: func(m *Msg) { backlog = backlog || m.Backlog; messages++ },
			Idle:    func() { idles++ },
		}, io.Discard)
		if backlog != want || want && idles > messages/100 {
			t.Errorf("chunks of %d: backlog %v, %d calls of Idle for %d messages", chunk, backlog, idles, messages)
		}
	}
}

func TestReadDoesNotAllocatePerMessage(t *testing.T) {
	data := []byte(strings.Repeat("HMSG a 1 r 12 14\r\nNATS/1.0\r\n\r\nhi\r\n", 1000))
	if n := testing.AllocsPerRun(3, func() { readAll(data, 512, 512, Handler{Message: func(*Msg) {}}, io.Discard) }); n > 20 {
		t.Errorf("%v allocations for 1000 messages", n)
	}
}
