//go:build integration

package gateway_test

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/edge"
	"github.com/statuswire/statuswire/internal/gateway"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// historyLine is one line of a history response.
type historyLine struct {
	Seq     int
	Subject string
	Time    time.Time
	Status  struct{ Text, Category string }
	End     *struct {
		Count     int
		NextAfter int `json:"next_after"`
		Epoch     string
		More      *bool
		Older     bool
		Truncated int
	}
	Error *status.Error
}

func readLines(t testing.TB, in io.Reader) (statuses []historyLine, last historyLine) {
	t.Helper()
	lines := bufio.NewScanner(in)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		if last.End != nil || last.Error != nil {
			t.Fatalf("data after the last line: %s", lines.Bytes())
		}
		var l historyLine
		if err := json.Unmarshal(lines.Bytes(), &l); err != nil {
			t.Fatalf("%v: %.200s", err, lines.Bytes())
		}
		last = l
		if l.Seq > 0 {
			statuses = append(statuses, l)
		}
	}
	testkit.Must(t, lines.Err())
	if last.Error == nil && (last.End == nil || last.End.More == nil || last.End.Count != len(statuses)) {
		t.Fatalf("the last of %d lines is %+v", len(statuses), last)
	}
	return statuses, last
}

// history requests a history and reads the whole response.
func (r *fixture) history(path string, fields ...string) (statuses []historyLine, last historyLine) {
	r.t.Helper()
	resp := r.get(path, fields...)
	if resp.StatusCode != http.StatusOK || resp.Header.Get("Content-Type") != "application/x-ndjson; charset=utf-8" || resp.Header.Get("X-Accel-Buffering") != "no" {
		body, _ := io.ReadAll(resp.Body)
		r.t.Fatalf("%s: %s %v %s", path, resp.Status, resp.Header, body)
	}
	return readLines(r.t, resp.Body)
}

func sequences(lines []historyLine) (all []int) {
	for _, l := range lines {
		all = append(all, l.Seq)
	}
	return all
}

func TestHTTPHistoryReturnsJSONLines(t *testing.T) {
	t.Parallel()
	r := newFixtureWithEdge(t, gateway.Options{}, edge.HistoryOptions{})
	r.members.set("c1", "alice", true)
	begin := time.Now()
	for i := 1; i <= 6; i++ {
		r.store("c1", []string{"engine", "tool"}[i%2], strconv.Itoa(i))
	}
	all, last := r.history("c1/history", bearer("alice"))
	if !slices.Equal(sequences(all), []int{1, 2, 3, 4, 5, 6}) || *last.End.More || last.End.NextAfter != 6 || last.End.Truncated != 0 {
		t.Fatalf("got %v and %+v", sequences(all), last.End)
	}
	if l := all[2]; l.Subject != "status.c1.tool" || l.Status.Text != "3" || l.Time.Before(begin.Add(-time.Second)) || l.Time.After(time.Now().Add(time.Second)) {
		t.Errorf("the third is %+v", l)
	}
	some, last := r.history("c1/history?categories=engine&after=2&limit=1", bearer("alice"))
	if !slices.Equal(sequences(some), []int{4}) || !*last.End.More || last.End.NextAfter != 4 {
		t.Errorf("got %v and %+v", sequences(some), last.End)
	}
	some, last = r.history(fmt.Sprintf("c1/history?categories=engine&after=%d", last.End.NextAfter), bearer("alice"))
	if !slices.Equal(sequences(some), []int{6}) || *last.End.More {
		t.Errorf("then %v and %+v", sequences(some), last.End)
	}
	none, last := r.history("c1/history?since="+time.Now().Add(time.Hour).UTC().Format(time.RFC3339)+"&min_priority=urgent", bearer("alice"))
	if len(none) != 0 || *last.End.More || last.End.NextAfter != 6 {
		t.Errorf("with a future since: %v and %+v", sequences(none), last.End)
	}
	r.members.set("empty", "alice", true)
	if none, last := r.history("empty/history", bearer("alice")); len(none) != 0 || *last.End.More {
		t.Errorf("of nothing: %v and %+v", sequences(none), last.End)
	}
	epoch := last.End.Epoch
	if some, last := r.history("c1/history?after=5&epoch="+epoch, bearer("alice")); epoch == "" || !slices.Equal(sequences(some), []int{6}) || last.End.Epoch != epoch {
		t.Errorf("with the epoch: %v and %+v", sequences(some), last.End)
	}
	r.purge(4)
	if some, last := r.history("c1/history?after=1", bearer("alice")); !slices.Equal(sequences(some), []int{4, 5, 6}) || last.End.Truncated != 4 {
		t.Errorf("got %v and %+v", sequences(some), last.End)
	}
	testkit.Eventually(t, "all limits are released", func() bool { return r.gateway.Held() == gateway.Held{} && r.gateway.Stats().Sockets == 0 })
}

func TestHTTPHistoryPagesBackwards(t *testing.T) {
	t.Parallel()
	r := newFixtureWithEdge(t, gateway.Options{}, edge.HistoryOptions{})
	r.members.set("c1", "alice", true)
	r.storeAll("engine", "1", "2", "3")
	got, last := r.history("c1/history?last=2", bearer("alice"))
	if !slices.Equal(sequences(got), []int{2, 3}) || !last.End.Older {
		t.Fatalf("got %v, %+v", sequences(got), last.End)
	}
	got, last = r.history("c1/history?last=2&before=2&epoch="+last.End.Epoch, bearer("alice"))
	if !slices.Equal(sequences(got), []int{1}) || last.End.Older {
		t.Errorf("got %v, %+v", sequences(got), last.End)
	}
	r.mustRefuseHTTP("c1/history?before=0", 400, 20101, "above 0", bearer("alice"))
	r.mustRefuseHTTP("c1/history?before=x", 400, 20101, "a sequence number", bearer("alice"))
	r.mustRefuseHTTP("c1/history?before=2&epoch=another", 409, 20121, "another epoch", bearer("alice"))
}

func TestHTTPHistoryErrorResponses(t *testing.T) {
	t.Parallel()
	r := newFixtureWithEdge(t, gateway.Options{}, edge.HistoryOptions{})
	r.members.set("c1", "alice", true)
	r.store("c1", "engine", "one")
	for _, tt := range []struct {
		path          string
		code, errCode int
		text          string
	}{
		{"c1/history?limit=0", 400, 20101, `limit is "0": it must be a number from 1 to 10000`},
		{"c1/history?limit=10001", 400, 20101, "from 1 to 10000"},
		{"c1/history?limit=many", 400, 20101, `parameter limit is "many"`},
		{"c1/history?limit=", 400, 20101, "parameter limit is empty"},
		{"c1/history?since=yesterday", 400, 20101, `since is "yesterday"`},
		{"c1/history?min_priority=huge", 400, 20101, "it must be low, normal, high or urgent"},
		{"c1/history?after=-1", 400, 20101, `parameter after is "-1"`},
		{"c1/history?categories=A", 400, 20101, "bad category"},
		{"c1/history?last_event_id=1", 400, 20101, "unknown parameter"},
		{"c1/history?after=4711", 409, 20121, "above the stream's last sequence"},
		{"c1/history?epoch=another&after=1", 409, 20121, "another epoch"},
		{"c1/history?epoch=another", 409, 20121, "another epoch"},
		{"c1/history?epoch=", 400, 20101, "parameter epoch is empty"},
		{"c1/history?epoch=" + strings.Repeat("e", 33), 400, 20101, "epoch is"},
		{"c9/history", 404, 20102, `conversation "c9" is not found or not yours`},
	} {
		r.mustRefuseHTTP(tt.path, tt.code, tt.errCode, tt.text, bearer("alice"))
	}
	r.mustRefuseHTTP("c1/history", 401, 20201, "no token")
	r.mustRefuseHTTP("c1/history", 403, 20203, "", bearer("alice"), "Origin: https://evil.example.com")
}

func TestHTTPHistoryIsUnavailableWithoutEdge(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{RequestTimeout: time.Second})
	r.members.set("c1", "alice", true)
	resp := r.mustRefuseHTTP("c1/history", 503, 20030, "not available just now", bearer("alice"))
	if resp.Header.Get("Retry-After") == "" {
		t.Error("no Retry-After")
	}
	r.handleHistory(func(m *nats.Msg) { r.replyStatus(m, 1, "{}", "") }) // never sends the end marker
	got, last := readLines(t, r.get("c1/history", bearer("alice")).Body)
	if len(got) != 1 || last.Error == nil {
		t.Fatalf("got %v, then %+v", got, last)
	}
	checkErrorBody(t, string(last.Error.Response()), 503, 20030, "not available just now")
}

// storeMany stores more data than fits in the kernel's buffers and the send queue.
func (r *fixture) storeMany() (total int) {
	total, text := 256, strings.Repeat("x", 32<<10)
	for i := range total {
		r.store("c1", "engine", strconv.Itoa(i)+text)
	}
	return total
}

const historyRequest = "GET /v1/conversations/c1/history HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer alice\r\n\r\n"

func TestHTTPHistoryWaitsForSlowReader(t *testing.T) {
	t.Parallel()
	r := newFixtureWithEdge(t, gateway.Options{}, edge.HistoryOptions{MaxBytes: 1 << 30, PerUser: 1})
	r.members.set("c1", "alice", true)
	total := r.storeMany()
	conn := r.rawStream(historyRequest)
	testkit.Eventually(t, "it waits", func() bool { return r.gateway.Stats().Sheltered > 64<<10 })
	r.mustRefuseHTTP("c1/history", 429, 20122, "1 history requests in progress, which is the limit", bearer("alice"))
	if queued := r.gateway.Stats().Sheltered; queued > 1<<20 {
		t.Errorf("%d bytes are queued", queued)
	}
	resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
	testkit.Must(t, err)
	all, last := readLines(t, resp.Body)
	if len(all) != total || *last.End.More || r.gateway.Stats().SlowCloses != 0 {
		t.Errorf("got %d of %d, then %+v", len(all), total, last.End)
	}
	for i, l := range all {
		if l.Seq != i+1 {
			t.Fatalf("line %d has the sequence %d", i, l.Seq)
		}
	}
}

// Data still queued after the stream has been read must be written too, even if the reader
// pauses for longer than the close linger time.
func TestHTTPHistoryCompletesAfterReaderPause(t *testing.T) {
	t.Parallel()
	r := newFixtureWithEdge(t, gateway.Options{}, edge.HistoryOptions{PerUser: 1})
	r.members.set("c1", "alice", true)
	const total = 7
	for i := range total {
		r.store("c1", "engine", strconv.Itoa(i)+strings.Repeat("x", 32<<10))
	}
	server := httptest.NewUnstartedServer(r.gateway.API())
	server.Config.ConnContext = func(ctx context.Context, conn net.Conn) context.Context {
		testkit.Must(t, conn.(*net.TCPConn).SetWriteBuffer(16<<10)) // keep the kernel buffer small
		return ctx
	}
	server.Start()
	t.Cleanup(server.Close)
	r.url = "ws" + strings.TrimPrefix(server.URL, "http")
	conn := r.rawStream(historyRequest)
	testkit.Must(t, conn.(*net.TCPConn).SetReadBuffer(16<<10))
	testkit.Eventually(t, "it waits", func() bool { return r.gateway.Stats().Sheltered > 64<<10 })
	testkit.Eventually(t, "all is read from the stream", func() bool {
		return r.get("c1/history?limit=1", bearer("alice")).StatusCode == http.StatusOK
	})
	time.Sleep(1500 * time.Millisecond)
	if r.gateway.Stats().Sheltered == 0 {
		t.Error("the queue is empty")
	}
	resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
	testkit.Must(t, err)
	if all, last := readLines(t, resp.Body); len(all) != total || *last.End.More {
		t.Errorf("got %d of %d, then %+v", len(all), total, last.End)
	}
	testkit.Eventually(t, "all limits are released", func() bool { return r.gateway.Held() == gateway.Held{} && r.gateway.Stats().Sockets == 0 })
}

func TestHTTPHistoryEndsWithErrorOnAccessLossOrKick(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		do            func(r *fixture)
		code, errCode int
		text          string
	}{
		"access lost": {func(r *fixture) { r.members.set("c1", "alice", false); r.gateway.AccessChanged("c1") }, 404, 20102, "not found or not yours"},
		"kicked":      {func(r *fixture) { r.gateway.Kick("alice", "go home", "operator") }, 503, 20207, "go home"},
	} {
		t.Run(name, func(t *testing.T) {
			r := newFixtureWithEdge(t, gateway.Options{}, edge.HistoryOptions{MaxBytes: 1 << 30})
			r.members.set("c1", "alice", true)
			total := r.storeMany()
			conn := r.rawStream(historyRequest)
			testkit.Eventually(t, "it waits", func() bool { return r.gateway.Stats().Sheltered > 64<<10 })
			tt.do(r)
			resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
			testkit.Must(t, err)
			got, last := readLines(t, resp.Body)
			if len(got) == 0 || len(got) == total || last.Error == nil {
				t.Fatalf("got %d of %d, then %+v", len(got), total, last)
			}
			checkErrorBody(t, string(last.Error.Response()), tt.code, tt.errCode, tt.text)
			testkit.Eventually(t, "all limits are released", func() bool { return r.gateway.Held() == gateway.Held{} && r.gateway.Stats().Sockets == 0 })
		})
	}
}

// The client half-closes after sending the request, as `nc -N` does.
func TestHTTPHistoryCompletesAfterHalfClose(t *testing.T) {
	t.Parallel()
	r := newFixtureWithEdge(t, gateway.Options{}, edge.HistoryOptions{MaxBytes: 1 << 30, PerUser: 1})
	r.members.set("c1", "alice", true)
	total := r.storeMany()
	for _, when := range []string{"at once", "within the answer"} {
		conn := r.rawStream(historyRequest)
		if when == "within the answer" {
			testkit.Eventually(t, "it waits", func() bool { return r.gateway.Stats().Sheltered > 64<<10 })
		}
		testkit.Must(t, conn.(*net.TCPConn).CloseWrite())
		resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
		testkit.Must(t, err)
		if all, last := readLines(t, resp.Body); len(all) != total || *last.End.More {
			t.Errorf("%s: got %d of %d, then %+v", when, len(all), total, last.End)
		}
		testkit.Eventually(t, "all limits are released", func() bool { return r.gateway.Held() == gateway.Held{} && r.gateway.Stats().Sockets == 0 })
	}
}

func TestHTTPHistoryStopsWhenHalfClosedReaderDisconnects(t *testing.T) {
	t.Parallel()
	r := newFixtureWithEdge(t, gateway.Options{}, edge.HistoryOptions{MaxBytes: 1 << 30, PerUser: 1})
	r.members.set("c1", "alice", true)
	r.storeMany()
	conn := r.rawStream(historyRequest)
	testkit.Eventually(t, "it waits", func() bool { return r.gateway.Stats().Sheltered > 64<<10 })
	testkit.Must(t, conn.(*net.TCPConn).CloseWrite())
	_ = conn.Close()
	testkit.Eventually(t, "all limits are released", func() bool { return r.gateway.Held() == gateway.Held{} && r.gateway.Stats().Sockets == 0 })
}

// The first status fits in the kernel buffer, so no blocked write can notice the disconnect.
func TestHTTPHistoryDetectsDisconnectOnNextWrite(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.members.set("c1", "alice", true)
	requests := make(chan *nats.Msg, 1)
	r.handleHistory(func(m *nats.Msg) { r.replyStatus(m, 1, "{}", ""); requests <- m })
	conn := r.rawStream(historyRequest)
	m := <-requests
	testkit.Must(t, conn.(*net.TCPConn).CloseWrite())
	_ = conn.Close()
	testkit.Eventually(t, "all limits are released", func() bool {
		r.replyStatus(m, 2, "{}", "")
		return r.gateway.Held() == gateway.Held{} && r.gateway.Stats().Sockets == 0
	})
}

func TestHTTPHistoryStopsWhenReaderDisconnects(t *testing.T) {
	t.Parallel()
	r := newFixtureWithEdge(t, gateway.Options{}, edge.HistoryOptions{MaxBytes: 1 << 30, PerUser: 1})
	r.members.set("c1", "alice", true)
	r.storeMany()
	conn := r.rawStream(historyRequest)
	testkit.Eventually(t, "it waits", func() bool { return r.gateway.Stats().Sheltered > 64<<10 })
	_ = conn.Close()
	testkit.Eventually(t, "all limits are released", func() bool { return r.gateway.Held() == gateway.Held{} && r.gateway.Stats().Sockets == 0 })
	// The user can then request another history.
	testkit.Eventually(t, "the edge has ended it", func() bool {
		return r.get("c1/history?limit=1", bearer("alice")).StatusCode == http.StatusOK
	})
}

func TestHTTPHistoryIsFilteredByGrant(t *testing.T) {
	t.Parallel()
	r := newFixtureWithEdge(t, gateway.Options{}, edge.HistoryOptions{})
	r.members.set("c1", "alice", true)
	r.members.set("c1", "bob", true)
	r.members.set("c1", "carol", true)
	for _, category := range []string{"engine", "tool", "info"} {
		r.store("c1", category, category)
	}
	r.callout.set(func(c *fakeCallout) {
		c.grant = func(user string, claims *jwt.UserClaims) {
			switch {
			case !claims.Sub.Allow.Contains("status.c1.*"):
			case user == "alice":
				claims.Sub.Allow = jwt.StringList{"_INBOX.>", "status.c1.engine", "status.c1.info"}
			case user == "bob":
				claims.Sub.Deny.Add("status.*.tool")
			case user == "carol":
				claims.Pub.Allow = jwt.StringList{"gateway.token"}
			}
		}
	})
	for _, user := range []string{"alice", "bob"} {
		if got, _ := r.history("c1/history", bearer(user)); !slices.Equal(sequences(got), []int{1, 3}) {
			t.Errorf("%s gets %v", user, sequences(got))
		}
		// The denied status does not use up the page.
		if got, last := r.history("c1/history?before=3&last=1", bearer(user)); !slices.Equal(sequences(got), []int{1}) || last.End.Older {
			t.Errorf("%s gets %v before 3, and %+v", user, sequences(got), last.End)
		}
		r.mustRefuseHTTP("c1/history?categories=engine,tool", 403, 20204, "the login does not cover it", bearer(user))
	}
	r.mustRefuseHTTP("c1/history", 403, 20204, "the login does not cover it", bearer("carol"))
}
