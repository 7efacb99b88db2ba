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
	m := &socket{set: &socketSet{subjects: 5, start: time.Now().Add(-time.Second)}, fd: local, next: 7}
	m.feed = centrifugoFeed(m)
	feed := func(lines ...string) error { return m.feed(serverFrame(strings.Join(lines, "\n"))) }

	if err := feed(`{"id":1,"connect":{"client":"x","ping":25,"pong":true}}`); err != nil || m.subscribed {
		t.Fatalf("%v, subscribed: %v", err, m.subscribed)
	}
	if err := feed(`{"id":2,"subscribe":{"epoch":"xy"}}`); err != nil || !m.subscribed {
		t.Fatalf("%v, subscribed: %v", err, m.subscribed)
	}
	push := func(number int) string {
		return fmt.Sprintf(`{"push":{"channel":"bench2","pub":{"data":%s,"offset":3}}}`, appendStatus(nil, 400*time.Millisecond, number))
	}
	if err := feed(push(7), push(12)); err != nil || m.next != 17 || len(m.set.latencies) != 2 || m.set.latencies[0] < 600*time.Millisecond {
		t.Fatalf("%v, %d is next, latencies %v", err, m.next, m.set.latencies)
	}
	if err := feed(push(22)); err == nil {
		t.Fatal("a message is missing, and there is no error")
	}
	if err := feed("{}"); err != nil {
		t.Fatal(err)
	}
	reply := make([]byte, 64)
	if n, err := unix.Read(remote, reply); err != nil || string(reply[:n]) != string(appendMasked(nil, opText, []byte("{}"))) {
		t.Fatalf("a ping is answered by %q, %v", reply[:n], err)
	}
	for _, bad := range []string{`{"id":2,"error":{"code":103,"message":"permission denied"}}`, `{"push":{"channel":"bench2","pub":{"data":{}}}}`} {
		if feed(bad) == nil {
			t.Errorf("%s: no error", bad)
		}
	}
	if m.feed([]byte{0x88, 2, 3, 0xe8}) == nil {
		t.Error("the end of the socket is no error")
	}
}

func TestCentrifugoPublisherPostsEachStatusAndReportsErrors(t *testing.T) {
	got := make(chan string, 100)
	refuse := atomic.Bool{}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		got <- r.URL.Path + " " + r.Header.Get("X-API-Key") + " " + string(body)
		if refuse.Load() {
			_, _ = io.WriteString(w, `{"error":{"code":107}}`)
			return
		}
		_, _ = io.WriteString(w, `{"result":{}}`)
	}))
	defer server.Close()
	s := &centrifugoTarget{
		centrifugoServer: &centrifugoServer{address: server.Listener.Addr().String(), key: "key"},
		subjects:         2, requestPool: newRequestPool(),
	}
	if err := s.dial(s.address); err != nil {
		t.Fatal(err)
	}
	defer s.closeConns()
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
	refuse.Store(true)
	if err := s.publish(0, []byte("{}")); err != nil {
		t.Fatal(err)
	}
	if err := s.flush(t.Context()); err == nil {
		t.Fatal("no error where Centrifugo refuses")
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
		"nothing":    "",
		"no order":   "{\n",
		"no address": `{"Server":"statuswire","Row":{"Sockets":1,"Subjects":1}}` + "\n",
		"nobody there": fmt.Sprintf(`{"Server":"centrifugo","Address":%q,"Row":{"Sockets":1,"Subjects":1}}`+"\n",
			closedAddress(t)),
	} {
		var output strings.Builder
		if err := serveSockets(strings.NewReader(spec), &output); err == nil || !strings.Contains(output.String(), err.Error()) {
			t.Errorf("%s: %v, and it says %q", name, err, output.String())
		}
	}
}

func closedAddress(t *testing.T) string {
	t.Helper()
	l := listen(t)
	_ = l.Close()
	return l.Addr().String()
}

// A socket that the server closes while it is held makes the run fail.
func TestSocketSetReportsClosedSocket(t *testing.T) {
	l := listen(t)
	closed := make(chan struct{})
	go func() { // ends with the test
		defer close(closed)
		if conn := acceptLogin(l); conn != nil {
			_ = conn.Close()
		}
	}()
	c, err := socketSpec{Server: Statuswire, Address: l.Addr().String(), Row: Row{Sockets: 1, Subjects: 1, Rate: 1}}.open(t.Context(), time.Now())
	if err != nil {
		t.Fatal(err)
	}
	defer c.close()
	<-closed
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	if err := c.waitFor(ctx, 1); err == nil || ctx.Err() != nil {
		t.Fatalf("it says %v", err)
	}
}

// A server is killed when the thread that started it ends, and that can be any thread.
func TestSocketSetCloseKeepsThreadsAlive(t *testing.T) {
	var threads []string
	for range 3 {
		c, err := openSockets(t.Context(), "127.0.0.1:0", Row{Subjects: 1}, time.Now(), protocol{feed: natsFeed})
		if err != nil {
			t.Fatal(err)
		}
		now, _ := filepath.Glob("/proc/self/task/*") // the pattern is valid
		threads = append(threads, now...)
		c.close()
	}
	for _, thread := range threads {
		if _, err := os.Stat(thread); err != nil {
			t.Errorf("a thread has ended: %v", err)
		}
	}
}

// A large crowd lost its first sockets while the last ones were opened.
func TestSocketSetAnswersPingsWhileOpening(t *testing.T) {
	l := listen(t)
	served := make(chan error, 1)
	go func() { // ends with the test
		served <- func() error {
			first := acceptLogin(l)
			if first == nil {
				return errors.New("the first socket did not log in")
			}
			defer first.Close()
			second, err := l.Accept() // so the first one has all that its login waited for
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
	c, err := socketSpec{Server: Statuswire, Address: l.Addr().String(), Row: Row{Sockets: 2, Subjects: 1, Rate: 1}}.open(t.Context(), time.Now())
	if served := <-served; served != nil || err != nil {
		t.Fatal(served, err)
	}
	c.close()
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

// loggedIn takes a socket and answers its login, as a server would. It is nil when none
// comes.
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
