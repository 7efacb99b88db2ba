package gateway_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/gobwas/ws"
	"github.com/nats-io/jwt/v2"

	"github.com/statuswire/statuswire/internal/gateway"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

const (
	historyMark   = "Status-History: start\r\n"
	truncatedMark = "Status-Truncated: "
)

// newHistoryFixture returns a fixture whose clients connect with ?history=n.
func newHistoryFixture(t *testing.T, n int, change ...func(*gateway.Deps)) *fixture {
	t.Helper()
	r := newResumeFixture(t, change...)
	r.url += fmt.Sprint("?history=", n)
	return r
}

// expectStatus reads a status that has exactly the given marks.
func (b *testClient) expectStatus(text, marks string) {
	b.t.Helper()
	line := b.nextNonPing()
	ok := strings.HasSuffix(line, fmt.Sprintf(`{"text":%q}`, text))
	for _, mark := range []string{historyMark, truncatedMark} {
		ok = ok && strings.Contains(line, mark) == strings.Contains(marks, mark)
	}
	if !ok {
		b.t.Fatalf("got %q, want %q with the marks %q", line, text, marks)
	}
}

func TestHistoryOptionBeginsWithNewestStatuses(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		n       int
		subject string
		grant   func(*jwt.UserClaims)
		want    string
	}{
		"wildcard":         {n: 3, subject: "status.c1.*", want: "3 4 5 live"},
		"one category":     {n: 2, subject: "status.c1.engine", want: "3 5 live"},
		"fewer are stored": {n: 200, subject: "status.c1.*", want: "2 3 4 5 live"},
		"zero":             {n: 0, subject: "status.c1.*", want: "live"},
		"denied category": {n: 2, subject: "status.c1.*", want: "3 5 live",
			grant: func(c *jwt.UserClaims) { c.Sub.Deny.Add("status.c1.tool") }},
		"denied history": {n: 2, subject: "status.c1.*", want: "live",
			grant: func(c *jwt.UserClaims) { c.Pub.Deny.Add("edge.c1.history") }},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newHistoryFixture(t, c.n)
			if c.grant != nil {
				r.callout.set(func(f *fakeCallout) {
					f.grant = func(_ string, claims *jwt.UserClaims) { c.grant(claims) }
				})
			}
			r.storeAll("engine", "expired", "2", "3")
			r.store("c2", "engine", "another conversation")
			r.storeAll("tool", "4")
			r.storeAll("engine", "5")
			r.purge(2)
			b := r.login("alice")
			b.send("SUB " + c.subject + " 1")
			marks := historyMark
			for text := range strings.FieldsSeq(c.want) {
				if text == "live" {
					b.expectNothing()
					r.storeAll("engine", text)
				}
				b.expectStatus(text, marks)
				marks = ""
			}
		})
	}
}

func TestHistoryStartTellsOfOlderStatuses(t *testing.T) {
	t.Parallel()
	for n, wantOlder := range map[int]bool{2: true, 3: false, 4: false} {
		r := newHistoryFixture(t, n)
		r.storeAll("engine", "1", "2", "3")
		for range 2 { // the second client is served from the replay cache
			b := r.login("alice")
			b.send("SUB status.c1.* 1")
			first := b.nextNonPing()
			hasOlder := strings.Contains(first, "Status-Older: true\r\n")
			hasEpoch := regexp.MustCompile(`Status-Epoch: \w+\r\n`).MatchString(first)
			if second := b.nextNonPing(); hasOlder != wantOlder || hasEpoch != wantOlder || strings.Contains(second, "Status-Older") {
				t.Errorf("history=%d: got %q and %q", n, first, second)
			}
		}
	}
}

func TestHistoryOptionLeavesOutOnlyStoredDeltas(t *testing.T) {
	t.Parallel()
	r := newHistoryFixture(t, 2)
	r.url += "&deltas=false"
	r.storeAll("engine", "1", "2")
	r.storeDelta("stored")
	r.storeAll("engine", "3")
	r.storeDelta("stored")
	b := r.login("alice")
	b.send("SUB status.c1.* 1")
	b.expectStatus("2", historyMark)
	b.expectStatus("3", "")
	r.storeDelta("live")
	if line := b.nextNonPing(); !strings.Contains(line, `"live"`) {
		t.Errorf("got %q, want the live delta", line)
	}
}

func (r *fixture) storeDelta(text string) {
	r.t.Helper()
	delta := fmt.Appendf(nil, `{"text":%q,"run":"r","append":"answer"}`, text)
	_, err := r.ingest.Request(status.IngestSubject("c1", "engine"), delta, testkit.WaitLimit)
	testkit.Must(r.t, err)
}

func TestEmptyHistoryIsNoGap(t *testing.T) {
	t.Parallel()
	for _, firstKept := range []uint64{2, 3} {
		r := newHistoryFixture(t, 5)
		r.storeAll("engine", "expired")
		r.store("c2", "engine", "another conversation")
		r.purge(firstKept)
		b := r.loginNamed("alice", tabName)
		b.sub("status.c1.*", "1")
		r.storeAll("engine", "live")
		b.expectStatus("live", historyMark)
	}
}

func TestHistoryOptionLeavesQueueGroupsAndAccessAlone(t *testing.T) {
	t.Parallel()
	r := newHistoryFixture(t, 5)
	r.storeAll("engine", "old")
	r.store("c2", "engine", "secret")
	b := r.loginNamed("alice", tabName)
	b.send("SUB status.c2.* 1")
	b.expect("-ERR 'Permissions Violation")
	b.sub("status.c1.* q", "2")
	r.storeAll("engine", "live")
	b.expectStatus("live", "")
}

func TestHistoryOptionResumesBeyondItsLength(t *testing.T) {
	t.Parallel()
	r := newHistoryFixture(t, 1)
	b := r.loginNamed("alice", tabName)
	b.sub("status.c1.*", "1") // the conversation is empty
	r.resetConn(b)
	r.storeAll("engine", "1", "2", "3")
	b = r.loginNamed("alice", tabName)
	b.send("SUB status.c1.* 1")
	b.expectTexts("1", "1", "2", "3")
}

func TestHistoryMarkIsRepeatedUntilAcknowledged(t *testing.T) {
	t.Parallel()
	r := newHistoryFixture(t, 1)
	r.storeAll("engine", "1", "2")
	for _, acknowledge := range []bool{false, true} {
		b := r.loginNamed("alice", tabName)
		b.send("SUB status.c1.* 1")
		b.expectStatus("2", historyMark)
		if acknowledge {
			b.ackPing()
		}
		r.resetConn(b)
	}
	r.storeAll("engine", "3", "4")
	b := r.loginNamed("alice", tabName)
	b.send("SUB status.c1.* 1")
	b.expectStatus("3", "")
}

func TestHistoryOptionReportsGapWithoutLaterStatus(t *testing.T) {
	t.Parallel()
	r := newHistoryFixture(t, 5)
	b := r.loginNamed("alice", tabName)
	b.sub("status.c1.*", "1")
	r.resetConn(b)
	r.storeWithoutRepublish("c1", "engine", "expires")
	r.store("c2", "engine", "stays")
	r.purge(2)
	for range 2 { // the first notice is not acknowledged
		b = r.loginNamed("alice", tabName)
		b.send("SUB status.c1.* 1")
		want := "\tNATS/1.0\r\nStatus-Truncated: 2\r\n\r\n" + `{"text":"Some statuses may be missing.","first_seq":2}`
		if got := b.nextNonPing(); !strings.HasSuffix(got, want) {
			t.Fatalf("got %q, want %q", got, want)
		}
		r.resetConn(b)
	}
}

// The client stands for one on a slow link, which gives up each connection after one PONG.
func TestLongHistoryKeepsItsProgressAcrossReconnects(t *testing.T) {
	t.Parallel()
	const total = 200
	r := newHistoryFixture(t, total)
	for i := range total {
		r.storeAll("engine", fmt.Sprint(i+1, " ", strings.Repeat("x", 2000)))
	}
	for newest, connections := 0, 0; newest < total; connections++ {
		if connections > total {
			t.Fatalf("no progress after status %d", newest)
		}
		b := r.loginNamed("alice", tabName)
		b.send("SUB status.c1.* 1")
		count := 0
		for line := b.readLine(); line != "PING"; line = b.readLine() {
			_, text, _ := strings.Cut(line, `{"text":"`)
			n := 0
			if _, err := fmt.Sscan(text, &n); err != nil || n > newest+1 {
				t.Fatalf("got %.200q after status %d", line, newest)
			}
			newest = max(newest, n)
			count++
		}
		if count > total/2 {
			t.Fatalf("%d statuses came before the first PING", count)
		}
		b.send("PONG", "PING")
		for line := b.readLine(); line != "PONG"; line = b.readLine() {
			if line == "" {
				t.Fatal("the socket was closed")
			}
		}
		r.resetConn(b)
	}
}

// The history is that of the SUB, however long the server takes to read it.
func TestDelayedHistoryBlocksNoPingAndLosesNothing(t *testing.T) {
	t.Parallel()
	r := newHistoryFixture(t, 2)
	r.storeAll("engine", "1", "2", "3")
	r.reads.searches.Lock()
	b := r.loginNamed("alice", tabName)
	b.sub("status.c1.*", "1")
	r.storeAll("engine", "4", "5", "6")
	r.resetConn(b)
	b = r.loginNamed("alice", tabName)
	b.sub("status.c1.*", "1")
	r.storeAll("engine", "7")
	r.reads.searches.Unlock()
	b.expectStatus("2", historyMark)
	b.expectTexts("1", "3", "4", "5", "6", "7")
}

func TestManyTabsOfOneUserOpenWithHistory(t *testing.T) {
	t.Parallel()
	r := newHistoryFixture(t, 2)
	r.storeAll("engine", "1", "2", "3")
	var tabs []*testClient
	for range 20 {
		tabs = append(tabs, r.login("alice"))
	}
	for _, b := range tabs {
		b.send("SUB status.c1.* 1")
	}
	for _, b := range tabs {
		b.expectTexts("1", "2", "3")
	}
}

func TestInvalidHistoryOptionFailsTheLogin(t *testing.T) {
	t.Parallel()
	r := newResumeFixture(t)
	base := r.url
	for _, value := range []string{"", "all", "-1", "1.5", "10001", "99999999999999999999", "1&history=2"} {
		r.url = base + "?history=" + value
		b := r.dial()
		b.send(`CONNECT {"auth_token":"alice"}`)
		b.expect("-ERR 'Authorization Violation: history in the URL must be one number from 0 to 10000")
		b.expectClosed(ws.StatusPolicyViolation)
	}
	r.url = base + "?history=5&deltas=all&other=%zz;" // an application may have such parameters of its own
	r.login("alice").sub("status.c1.*", "1")
}

// The replay waits for a PONG, so it is still running at the renewal.
func TestReplayDeliversNothingPublishedAfterRenewalWithoutAccess(t *testing.T) {
	t.Parallel()
	const total = 100
	r := newHistoryFixture(t, total)
	for i := range total {
		r.storeAll("engine", fmt.Sprint(i+1, " ", strings.Repeat("x", 2000)))
	}
	b := r.loginNamed("alice", tabName)
	b.send("SUB _INBOX.a 1", "SUB status.c1.* 2")
	for b.readLine() != "PING" {
	}
	r.members.set("c1", "alice", false)
	b.send("PUB gateway.token _INBOX.a 9", "alice/new")
	hasEnded := false
	for line := b.readLine(); !strings.Contains(line, `"expires"`); line = b.readLine() {
		hasEnded = hasEnded || strings.HasPrefix(line, "-ERR")
	}
	r.storeAll("engine", "private")
	for b.send("PONG"); !hasEnded; {
		switch line := b.readLine(); {
		case strings.Contains(line, "private"):
			t.Fatalf("got %q", line)
		case line == "PING":
			b.send("PONG")
		default:
			hasEnded = strings.HasPrefix(line, "-ERR")
		}
	}
	b.send("PING")
	if line := b.nextNonPing(); line != "PONG" {
		t.Errorf("got %.200q after the subscription ended", line)
	}
}
