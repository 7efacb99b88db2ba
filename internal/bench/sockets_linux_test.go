//go:build bench

package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestSocketHandlesCentrifugoReplies(t *testing.T) {
	local, remote := socketPair(t)
	s := &socket{set: &socketSet{subjects: 5, start: time.Now().Add(-time.Second)}, fd: local, next: 7}
	s.parse = lineParser(s, s.centrifugoReply)
	feed := func(lines ...string) error { return s.parse(serverFrame(strings.Join(lines, "\n"))) }

	if err := feed(`{"id":1,"connect":{"client":"x","ping":25,"pong":true}}`); err != nil || s.subscribed {
		t.Fatalf("%v, subscribed: %v", err, s.subscribed)
	}
	if err := feed(`{"id":2,"subscribe":{"epoch":"xy"}}`); err != nil || !s.subscribed {
		t.Fatalf("%v, subscribed: %v", err, s.subscribed)
	}
	push := func(number int) string {
		return fmt.Sprintf(`{"push":{"channel":"bench2","pub":{"data":%s,"offset":3}}}`, appendStatus(nil, 400*time.Millisecond, number))
	}
	if err := feed(push(7), push(12)); err != nil || s.next != 17 || len(s.set.latencies) != 2 || s.set.latencies[0] < 600*time.Millisecond {
		t.Fatalf("%v, %d is next, latencies %v", err, s.next, s.set.latencies)
	}
	if err := feed(push(22)); err == nil {
		t.Fatal("no error for a skipped message")
	}
	if err := feed("{}"); err != nil {
		t.Fatal(err)
	}
	reply := make([]byte, 64)
	if n, err := unix.Read(remote, reply); err != nil || string(reply[:n]) != string(appendMasked(nil, opText, []byte("{}"))) {
		t.Fatalf("reply to a ping: %q, %v", reply[:n], err)
	}
	for _, bad := range []string{`{"id":2,"error":{"code":103,"message":"permission denied"}}`, `{"push":{"channel":"bench2","pub":{"data":{}}}}`} {
		if feed(bad) == nil {
			t.Errorf("%s: no error", bad)
		}
	}
	if s.parse([]byte{0x88, 2, 3, 0xe8}) == nil {
		t.Error("no error for a close frame")
	}
}

func TestCentrifugoPublisherPostsEachStatusAndReportsErrors(t *testing.T) {
	got := make(chan string, 100)
	reject := atomic.Bool{}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		got <- r.URL.Path + " " + r.Header.Get("X-API-Key") + " " + string(body)
		if reject.Load() {
			_, _ = io.WriteString(w, `{"error":{"code":107}}`)
			return
		}
		_, _ = io.WriteString(w, `{"result":{}}`)
	}))
	defer server.Close()
	e := &env{}
	s := &centrifugoPublisher{&centrifugoServer{address: server.Listener.Addr().String(), key: "key", subjects: 2}, e.newRequestPool()}
	s.host = s.address
	defer e.stop()
	for n := range 40 {
		if err := s.publish(n, []byte(`{"a":1}`)); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.flush(t.Context()); err != nil {
		t.Fatal(err)
	}
	counts := map[string]int{}
	for range len(got) {
		counts[<-got]++
	}
	for _, c := range []string{"bench0", "bench1"} {
		if want := `/api/publish key {"channel":"` + c + `","data":{"a":1}}`; counts[want] != 20 {
			t.Errorf("%d times %s in %v", counts[want], want, counts)
		}
	}
	reject.Store(true)
	if err := s.publish(0, []byte("{}")); err != nil {
		t.Fatal(err)
	}
	if err := s.flush(t.Context()); err == nil {
		t.Fatal("no error for a rejected publish")
	}
}

func socketPair(t *testing.T) (local, remote int) {
	t.Helper()
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = unix.Close(pair[0]), unix.Close(pair[1]) })
	return pair[0], pair[1]
}

func TestServeSocketsPrintsStartupErrors(t *testing.T) {
	for name, spec := range map[string]string{
		"empty input":  "",
		"invalid JSON": "{\n",
		"no address":   `{"Server":"statuswire","Row":{"Sockets":1,"Subjects":1}}` + "\n",
		"connection refused": fmt.Sprintf(`{"Server":"centrifugo","Address":%q,"Row":{"Sockets":1,"Subjects":1}}`+"\n",
			closedAddress(t)),
	} {
		var output strings.Builder
		if err := serveSockets(strings.NewReader(spec), &output); err == nil || !strings.Contains(output.String(), err.Error()) {
			t.Errorf("%s: got error %v and output %q", name, err, output.String())
		}
	}
}

func closedAddress(t *testing.T) string {
	t.Helper()
	l := listen(t)
	_ = l.Close()
	return l.Addr().String()
}

// The benchmark must fail if the server closes an idle socket.
func TestSocketSetReportsClosedSocket(t *testing.T) {
	l := listen(t)
	closed := make(chan struct{})
	go func() {
		defer close(closed)
		if conn := acceptLogin(l); conn != nil {
			_ = conn.Close()
		}
	}()
	set, err := socketSpec{Server: Statuswire, Address: l.Addr().String(), Row: Row{Sockets: 1, Subjects: 1, Rate: 1}}.open(t.Context(), time.Now())
	if err != nil {
		t.Fatal(err)
	}
	defer set.close()
	<-closed
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	if err := set.waitFor(ctx, 1); err == nil || ctx.Err() != nil {
		t.Fatalf("got %v, want an error for the closed socket", err)
	}
}

// Pdeathsig kills a server when the thread that started it exits, and any thread may have
// started it.
func TestSocketSetCloseKeepsThreadsAlive(t *testing.T) {
	var threads []string
	for range 3 {
		set, err := socketSpec{Server: Floor, Address: "127.0.0.1:0", Row: Row{Subjects: 1}}.open(t.Context(), time.Now())
		if err != nil {
			t.Fatal(err)
		}
		now, _ := filepath.Glob("/proc/self/task/*") // the pattern is valid
		threads = append(threads, now...)
		set.close()
	}
	for _, thread := range threads {
		if _, err := os.Stat(thread); err != nil {
			t.Errorf("a thread has ended: %v", err)
		}
	}
}

// Opening many sockets takes long enough for the server to close the first ones if they ignore
// its pings.
func TestSocketSetAnswersPingsWhileOpening(t *testing.T) {
	l := listen(t)
	served := make(chan error, 1)
	go func() {
		served <- func() error {
			first := acceptLogin(l)
			if first == nil {
				return errors.New("the first socket did not log in")
			}
			defer first.Close()
			second, err := l.Accept() // by now the first socket has finished its login
			if err != nil {
				return err
			}
			defer second.Close()
			if _, err := first.Write([]byte{0x80 | opPing, 0}); err != nil {
				return err
			}
			_ = first.SetReadDeadline(time.Now().Add(10 * time.Second))
			if _, err := io.ReadFull(first, make([]byte, len(appendMasked(nil, opPong, nil)))); err != nil {
				return fmt.Errorf("no pong: %w", err)
			}
			replyToLogin(second)
			return nil
		}()
	}()
	set, err := socketSpec{Server: Statuswire, Address: l.Addr().String(), Row: Row{Sockets: 2, Subjects: 1, Rate: 1}}.open(t.Context(), time.Now())
	if served := <-served; served != nil || err != nil {
		t.Fatal(served, err)
	}
	set.close()
}

func listen(t *testing.T) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	return l
}

// acceptLogin accepts a socket and replies to its login. It returns nil if Accept fails.
func acceptLogin(l net.Listener) net.Conn {
	conn, err := l.Accept()
	if err != nil {
		return nil
	}
	replyToLogin(conn)
	return conn
}

func replyToLogin(conn net.Conn) {
	buf := make([]byte, 4096)
	_, _ = conn.Read(buf)
	_, _ = io.WriteString(conn, "HTTP/1.1 101 Switching Protocols\r\n\r\n")
	_, _ = conn.Read(buf)
	_, _ = conn.Write(serverFrame("PONG\r\n"))
}
