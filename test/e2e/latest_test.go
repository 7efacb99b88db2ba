//go:build e2e

package e2e

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// latestFeed is a client of the latest feed. Its events are summaries like "status c1 text".
type latestFeed struct {
	t      *testing.T
	events chan string
}

func (f latestFeed) add(data []byte) {
	var e struct {
		Type, Conversation string
		Truncated          bool
		Status             struct{ Text string }
		Error              struct{ Reason string }
	}
	if err := json.Unmarshal(data, &e); err != nil {
		e.Type = "invalid " + string(data)
	}
	if e.Truncated {
		e.Type += " truncated"
	}
	f.events <- strings.TrimSpace(e.Type + " " + e.Conversation + " " + e.Status.Text + e.Error.Reason)
}

func getLatest(t *testing.T, s *statuswire, user, query string) *http.Response {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, s.HTTP+"/v1/latest"+query, nil)
	if err != nil {
		t.Fatal(err)
	}
	if user != "" {
		req.Header.Set("Authorization", "Bearer "+signedToken(t, s, jwt.MapClaims{"sub": user}))
	}
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { res.Body.Close() })
	return res
}

func latestOverSSE(t *testing.T, s *statuswire, user, query string) latestFeed {
	t.Helper()
	res := getLatest(t, s, user, query)
	if res.StatusCode != http.StatusOK {
		body, _ := io.ReadAll(res.Body)
		t.Fatalf("%s: %s", res.Status, body)
	}
	f := latestFeed{t, make(chan string, 1000)}
	go func() {
		for lines := bufio.NewScanner(res.Body); lines.Scan(); {
			if data, ok := strings.CutPrefix(lines.Text(), "data: "); ok {
				f.add([]byte(data))
			}
		}
		f.events <- "end"
	}()
	return f
}

func latestOverNATS(t *testing.T, s *statuswire, user, subject string) latestFeed {
	t.Helper()
	nc, err := nats.Connect(s.WS, nats.Token(signedToken(t, s, jwt.MapClaims{"sub": user})), nats.Timeout(testkit.WaitLimit))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nc.Close)
	f := latestFeed{t, make(chan string, 1000)}
	if _, err := nc.Subscribe(subject, func(m *nats.Msg) { f.add(m.Data) }); err != nil {
		t.Fatal(err)
	}
	return f
}

func wantLatestRejected(t *testing.T, s *statuswire, user, query string, code int, texts ...string) {
	t.Helper()
	res := getLatest(t, s, user, query)
	if res.StatusCode != code {
		t.Fatalf("%q: got %s, want %d", query, res.Status, code)
	}
	body, _ := io.ReadAll(res.Body)
	wantContains(t, "the refusal", string(body), texts...)
}

func (f latestFeed) next() string {
	f.t.Helper()
	select {
	case e := <-f.events:
		return e
	case <-time.After(testkit.WaitLimit):
		f.t.Fatal("no event arrived")
		return ""
	}
}

func (f latestFeed) expect(events ...string) {
	f.t.Helper()
	for _, want := range events {
		if got := f.next(); got != want {
			f.t.Fatalf("got %q, want %q", got, want)
		}
	}
}

func TestLatestFeed(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t, "--config", writeConfig(t, "limits { latest: 3 }"))
	run := func(name string, test func(*testing.T)) {
		t.Run(name, func(t *testing.T) { t.Parallel(); test(t) })
	}

	run("starts with the last statuses and follows ownership", func(t *testing.T) {
		const user = "a@b.c"
		s.run(t, "conversation", "create", "a1", "--owner", user)
		s.run(t, "conversation", "create", "a2", "--owner", "other", "--member", user)
		publishTexts(t, s, "status.a1.engine", "old", "engine")
		publishTexts(t, s, "status.a1.tool", "tool")
		latestOverSSE(t, s, user, "?categories=engine,info&follow=false").expect("status a1 engine", "empty a2", "ready", "end")
		latestOverNATS(t, s, user, "latest.@me.engine,info").expect("status a1 engine", "empty a2", "ready")
		feeds := []latestFeed{latestOverSSE(t, s, user, ""), latestOverNATS(t, s, user, "latest.a=40b=2Ec")}
		all := func(events ...string) {
			t.Helper()
			for _, f := range feeds {
				f.expect(events...)
			}
		}
		all("status a1 tool", "empty a2", "ready")
		s.run(t, "conversation", "create", "a3", "--owner", "other")
		publishTexts(t, s, "status.a3.info", "before joining")
		s.run(t, "conversation", "add", "a3", "--member", user)
		all("status a3 before joining")
		s.run(t, "conversation", "remove", "a2", "--member", user)
		publishTexts(t, s, "status.a2.error", "after the removal")
		all("removed a2")
		s.run(t, "conversation", "delete", "a1")
		all("removed a1")
		publishTexts(t, s, "status.a3.info", "last")
		all("status a3 last")
		s.run(t, "user", "block", user)
		feeds[0].expect("user_blocked", "end")
	})

	run("conflates all but errors and urgent statuses", func(t *testing.T) {
		s.run(t, "conversation", "create", "b1", "--owner", "bob")
		f := latestOverSSE(t, s, "bob", "")
		f.expect("empty b1", "ready")
		nc := connectAs(t, s, "service")
		start := time.Now()
		for i := range 100 {
			subject, priority := "status.b1.engine", "normal"
			switch i % 20 {
			case 5:
				subject = "status.b1.error"
			case 6:
				priority = "urgent"
			}
			if _, err := nc.Request(subject, fmt.Appendf(nil, `{"text":"%d","priority":%q}`, i, priority), testkit.WaitLimit); err != nil {
				t.Fatal(err)
			}
		}
		got, immediate := []int{-1}, 0
		for got[len(got)-1] != 99 {
			var n int
			if _, err := fmt.Sscanf(f.next(), "status b1 %d", &n); err != nil {
				t.Fatal(err)
			}
			got = append(got, n)
			if n%20 == 5 || n%20 == 6 {
				immediate++
			}
		}
		maxOthers := 1 + int(time.Since(start)/(250*time.Millisecond))
		if got = got[1:]; immediate != 10 || len(got)-immediate > maxOthers || !slices.IsSorted(got) {
			t.Errorf("got %v, want all 10 errors and urgent statuses and at most %d others, in order", got, maxOthers)
		}
	})

	run("keeps the newest conversations and says that it is truncated", func(t *testing.T) {
		for _, id := range []string{"c1", "c2", "c3"} {
			s.run(t, "conversation", "create", id, "--owner", "carol")
		}
		f := latestOverSSE(t, s, "carol", "")
		f.expect("empty c1", "empty c2", "empty c3", "ready")
		s.run(t, "conversation", "create", "c4", "--owner", "carol")
		f.expect("removed c1", "empty c4", "ready truncated")
		s.run(t, "conversation", "delete", "c2")
		f.expect("removed c2", "empty c1", "ready")
	})

	run("refusals", func(t *testing.T) {
		wantLatestRejected(t, s, "", "", 401, "no_token")
		for _, query := range []string{"?categories=No", "?categories=", "?follow=1", "?user=bob"} {
			wantLatestRejected(t, s, "dave", query, 400, "bad_request")
		}
		b := openRawClient(t, s)
		b.logIn(t, signedToken(t, s, jwt.MapClaims{"sub": "dave"}), nil)
		for _, sub := range []string{"latest.bob", "latest.bob.engine", "latest.davey", "latest.*", "latest.>", "latest.dave.*", "latest.dave group"} {
			wantContains(t, sub, b.sendOp(t, "SUB "+sub+" 1"), "[not_granted]")
		}
		wantContains(t, "a bad category", b.sendOp(t, "SUB latest.dave.No 1"), "[bad_category]")
		for i := range 16 {
			if reason := b.sendOp(t, fmt.Sprintf("SUB latest.@%d %d", i, i)); reason != "" {
				t.Fatal(reason)
			}
		}
		wantContains(t, "one feed too many", b.sendOp(t, "SUB latest.dave 16"), "[too_many_subscriptions]")
		if reason := b.sendOp(t, "UNSUB 0\r\nSUB latest.dave 16"); reason != "" {
			t.Errorf("after an UNSUB: %s", reason)
		}
	})
}

func TestLatestFeedWithPostgres(t *testing.T) {
	t.Parallel()
	d := newPostgresFixture(t)
	d.exec("insert into conversations values ('c1'), ('c2'); insert into members values ('c1', 'alice'), ('c2', 'bob')")
	publishTexts(t, d.s, "status.c2.info", "earlier")
	f := latestOverSSE(t, d.s, "alice", "")
	f.expect("empty c1", "ready")
	d.exec("insert into members values ('c2', 'alice')")
	f.expect("status c2 earlier")
	d.exec("delete from members where conversation = 'c1'")
	f.expect("removed c1")

	without := startStatuswire(t, "--config", writeConfig(t, fmt.Sprintf(
		`directory { kind: postgres, timeout: 10s, url_file: %q, access: "select 1 from members where conversation = $1 and user_id = $2", conversation: "select 1 from conversations where id = $1" }`, latestURLFile(t, d.url))))
	wantLatestRejected(t, without, "alice", "", 501, "cannot_list", "directory.conversations_of")
}

func latestURLFile(t *testing.T, url string) string {
	dir := t.TempDir()
	writePrivate(t, dir, map[string]string{"pg.url": url})
	return dir + "/pg.url"
}

func TestLatestFeedWithNATSDirectory(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t, "--config", writeConfig(t, "directory { kind: nats, timeout: 3s }"))
	wantLatestRejected(t, s, "alice", "", 503, "unavailable")
	s.run(t, "key", "create", "app", "--role", "responder")
	nc, _ := connectNamed(t, s, "app")
	p := &natsDirectory{t: t, nc: nc, members: map[string][]string{"c1": {"alice"}}}
	respond := func(subject string, answer nats.MsgHandler) {
		if _, err := nc.Subscribe(subject, answer); err != nil || nc.FlushTimeout(testkit.WaitLimit) != nil {
			t.Fatal(subject, err)
		}
	}
	respond("directory.check", p.handle)
	wantLatestRejected(t, s, "alice", "", 501, "cannot_list", "directory.subject")
	b := openRawClient(t, s)
	b.logIn(t, signedToken(t, s, jwt.MapClaims{"sub": "alice"}), nil)
	wantContains(t, "over NATS", b.sendOp(t, "SUB latest.alice 1"), "[cannot_list]")

	respond("directory.conversations", func(m *nats.Msg) { _ = m.Respond([]byte(`{"conversations":["c1","c2"]}`)) })
	f := latestOverNATS(t, s, "alice", "latest.alice")
	f.expect("empty c1", "ready")
	p.setMembers("c2", "alice")
	f.expect("empty c2")
	p.setMembers("c1")
	f.expect("removed c1")
}

// testLatestFeedOnEveryNode changes access and publishes on each node in turn.
func testLatestFeedOnEveryNode(t *testing.T, c *cluster) {
	var feeds []latestFeed
	for _, n := range c.Nodes {
		feeds = append(feeds, latestOverSSE(t, n.statuswire, "lena", ""), latestOverNATS(t, n.statuswire, "lena", "latest.lena"))
	}
	all := func(event string) {
		t.Helper()
		for _, f := range feeds {
			f.expect(event)
		}
	}
	all("ready")
	for i, n := range c.Nodes {
		id, other := "latest-"+n.Name, c.Nodes[(i+1)%len(c.Nodes)]
		n.run(t, "conversation", "create", id, "--owner", "someone", "--member", "lena")
		all("empty " + id)
		publishTexts(t, other.statuswire, "status."+id+".info", "hello")
		all("status " + id + " hello")
		n.run(t, "conversation", "remove", id, "--member", "lena")
		publishTexts(t, other.statuswire, "status."+id+".error", "after the removal")
		for j, f := range feeds {
			got := f.next()
			// The other nodes learn of the removal asynchronously, so the status may reach them first.
			if c.Nodes[j/2] != n && got == "status "+id+" after the removal" {
				got = f.next()
			}
			if got != "removed "+id {
				t.Fatalf("%s: got %q, want the removal of %s", c.Nodes[j/2].Name, got, id)
			}
		}
		publishTexts(t, other.statuswire, "status."+id+".error", "must not be the next event")
	}
	c.Nodes[0].run(t, "conversation", "create", "latest-last", "--owner", "lena")
	all("empty latest-last")
}

func TestLatestSendsHeartbeatsOnRequest(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t, "--config", writeConfig(t, `keepalive { ping_interval: "1s" }`))
	f := latestOverSSE(t, s, "nobody", "?heartbeat=true")
	if first := f.next(); first != "heartbeat" {
		t.Fatalf("the feed opens with %q", first)
	}
	testkit.Eventually(t, "ready", func() bool { return f.next() == "ready" })
	if idle := f.next(); idle != "heartbeat" {
		t.Fatalf("the idle feed sent %q", idle)
	}
}
