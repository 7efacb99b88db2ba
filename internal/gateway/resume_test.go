package gateway_test

import (
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/jwt/v2"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/delivery/checkpoint"
	"github.com/statuswire/statuswire/internal/gateway"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// tabName is a unique connection name, like the one a page generates for each tab.
const tabName = "0b0a5ac8-8d3b-4b0e-9a0f-2b5a3a6f2c11"

func newResumeFixture(t testing.TB, change ...func(*gateway.Deps)) *fixture {
	t.Helper()
	r := newFixture(t, gateway.Options{ReceiptInterval: 20 * time.Millisecond}, change...)
	r.members.set("c1", "alice", true)
	r.members.set("c1", "bob", true)
	return r
}

// loginNamed logs in with the given connection name.
func (r *fixture) loginNamed(token, name string) *testClient {
	r.t.Helper()
	b := r.dial()
	b.connect(map[string]any{"auth_token": token, "name": name})
	return b
}

// resetConn aborts the connection with a TCP reset and waits until the gateway notices.
func (r *fixture) resetConn(b *testClient) {
	r.t.Helper()
	open := r.gateway.Stats().Sockets
	testkit.Must(r.t, b.conn.(*net.TCPConn).SetLinger(0))
	testkit.Must(r.t, b.conn.Close())
	testkit.Eventually(r.t, "the gateway notices the disconnect", func() bool { return r.gateway.Stats().Sockets < open })
}

// storeAll stores one status for each text.
func (r *fixture) storeAll(category string, texts ...string) {
	r.t.Helper()
	for _, text := range texts {
		r.store("c1", category, text)
	}
}

// expectTexts reads messages with the given texts in order, skipping PINGs.
func (b *testClient) expectTexts(sid string, texts ...string) {
	b.t.Helper()
	for _, text := range texts {
		line := b.readLine()
		for line == "PING" {
			line = b.readLine()
		}
		if fields := strings.Fields(line); len(fields) < 3 || fields[2] != sid || !strings.HasSuffix(line, fmt.Sprintf(`{"text":%q}`, text)) {
			b.t.Fatalf("got %.300q (closed %d %q), want %q for %s", line, b.closeCode, b.closeReason, text, sid)
		}
	}
}

// ackPing replies to the next PING and waits until the server has processed the PONG.
func (b *testClient) ackPing() {
	b.t.Helper()
	b.expect("PING")
	b.send("PONG", "PING")
	b.expect("PONG")
}

// expectNothing checks that no output is pending.
func (b *testClient) expectNothing() {
	b.t.Helper()
	b.send("PING")
	b.expect("PONG")
}

func TestResumeContinuesFromLastAck(t *testing.T) {
	t.Parallel()
	r := newResumeFixture(t)
	b := r.loginNamed("alice", tabName)
	b.sub("status.c1.engine", "1")
	for _, text := range []string{"1", "2"} { // one at a time, since a PING may arrive in between
		r.storeAll("engine", text)
		b.expectTexts("1", text)
		b.ackPing()
	}
	r.storeAll("engine", "3")
	b.expectTexts("1", "3")
	b.expect("PING") // left unanswered
	r.resetConn(b)
	r.storeAll("engine", "4", "5")

	b = r.loginNamed("alice", tabName)
	b.send("SUB status.c1.engine 7")
	b.expectTexts("7", "3", "4", "5")
	r.storeAll("engine", "6")
	b.expectTexts("7", "6")
	testkit.Eventually(t, "one is resumed", func() bool { return r.gateway.Stats().Resumed == 1 })
}

func TestPongDoesNotAckStatusesSentAfterPing(t *testing.T) {
	t.Parallel()
	r := newResumeFixture(t)
	b := r.loginNamed("alice", tabName)
	b.sub("status.c1.engine", "1")
	r.storeAll("engine", "1")
	b.expectTexts("1", "1")
	b.expect("PING")
	r.storeAll("engine", "2")
	b.expectTexts("1", "2")
	b.send("PONG") // acknowledges only what preceded the PING
	b.expectOnlyPings()
	r.resetConn(b)
	b = r.loginNamed("alice", tabName)
	b.send("SUB status.c1.engine 1")
	b.expectTexts("1", "2")
}

func TestResumeWithoutAckReplaysFromSubscribe(t *testing.T) {
	t.Parallel()
	r := newResumeFixture(t)
	r.storeAll("engine", "before")
	b := r.loginNamed("alice", tabName)
	b.sub("status.c1.engine", "1")
	b.send("PONG", "PING") // the PONG is unsolicited
	b.expect("PONG")       // the PONG was read before any delivery
	r.storeAll("engine", "1")
	b.expectTexts("1", "1")
	r.resetConn(b)
	r.storeAll("engine", "2")
	b = r.loginNamed("alice", tabName)
	b.send("SUB status.c1.engine 1")
	b.expectTexts("1", "1", "2")
}

func TestResumeWithoutPriorDeliveryReplaysMissedStatuses(t *testing.T) {
	t.Parallel()
	r := newResumeFixture(t)
	r.storeAll("engine", "before")
	b := r.loginNamed("alice", tabName)
	b.sub("status.c1.*", "1")
	r.resetConn(b)
	r.storeAll("engine", "1")
	r.storeAll("tool", "2")
	r.storeAll("engine", "3")
	b = r.loginNamed("alice", tabName)
	r.resetConn(b) // before it subscribes
	b = r.loginNamed("alice", tabName)
	b.send("SUB status.c1.* 1")
	b.expectTexts("1", "1", "2", "3")
}

func TestResumeRequiresSameUserNameAndSubject(t *testing.T) {
	t.Parallel()
	r := newResumeFixture(t)
	b := r.loginNamed("alice", tabName)
	b.sub("status.c1.engine", "1")
	short := r.loginNamed("alice", "my application")
	short.sub("status.c1.engine", "1")
	r.storeAll("engine", "1")
	b.expectTexts("1", "1")
	short.expectTexts("1", "1")
	b.ackPing() // the other client is not resumable and gets no PING
	r.resetConn(b)
	r.resetConn(short)
	r.storeAll("engine", "2")

	for _, c := range []struct{ user, name, subject string }{
		{"bob", tabName, "status.c1.engine"},
		{"alice", tabName[1:] + "0", "status.c1.engine"},
		{"alice", "my application", "status.c1.engine"},
		{"alice", tabName, "status.c1.*"},
		{"alice", tabName, "status.c1.engine q"},
	} {
		other := r.loginNamed(c.user, c.name)
		other.sub(c.subject, "1")
		other.expectNothing()
		r.resetConn(other)
	}
	if got := r.gateway.Stats().Resumed; got != 0 {
		t.Fatalf("%d resumed", got)
	}
}

func TestAckPingIsSentOnlyAfterDeliveries(t *testing.T) {
	t.Parallel()
	r := newResumeFixture(t)
	clock := r.loginNamed("bob", tabName)
	clock.sub("status.c1.tool", "1")
	idle, unresponsive := r.loginNamed("alice", tabName), r.loginNamed("alice", "another-"+tabName)
	idle.sub("status.c1.engine", "1")
	unresponsive.sub("status.c1.engine", "1")
	r.storeAll("engine", "1")
	idle.expectTexts("1", "1")
	idle.ackPing()
	unresponsive.expectTexts("1", "1")
	unresponsive.expect("PING")
	r.storeAll("engine", "2")
	idle.expectTexts("1", "2")
	idle.ackPing()
	for i := range 3 { // wait for three acknowledgement intervals
		r.storeAll("tool", fmt.Sprint(i))
		clock.expectTexts("1", fmt.Sprint(i))
		clock.ackPing()
	}
	idle.expectNothing()
	unresponsive.expectTexts("1", "2")
	unresponsive.expectNothing() // its first PING is unanswered
	unresponsive.send("PONG")    // the next PING may follow immediately
	unresponsive.ackPing()
}

func TestEndedSubscriptionIsNotResumed(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name string
		end  func(r *fixture, b *testClient)
	}{
		{"by UNSUB", func(_ *fixture, b *testClient) { b.send("UNSUB 1") }},
		{"by UNSUB with a maximum", func(r *fixture, b *testClient) {
			b.send("UNSUB 1 2", "PING")
			b.expect("PONG")
			r.storeAll("engine", "2")
			b.expectTexts("1", "2")
			testkit.Eventually(r.t, "the subscription ends after the last message", func() bool {
				return len(r.gateway.Sessions(session.Filter{})[0].Subscriptions) == 0
			})
		}},
		{"by the loss of access", func(r *fixture, b *testClient) {
			r.members.set("c1", "alice", false)
			r.gateway.AccessChanged("c1")
			b.expect(`-ERR 'Permissions Violation for Subscription to "status.c1.engine"`)
			b.send("SUB status.c1.engine 1", "PING")
			b.expect(`-ERR 'Permissions Violation for Subscription to "status.c1.engine"`)
			b.expect("PONG")
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := newResumeFixture(t)
			b := r.loginNamed("alice", tabName)
			b.sub("status.c1.engine", "1")
			r.storeAll("engine", "1")
			b.expectTexts("1", "1")
			b.ackPing()
			c.end(r, b)
			b.expectOnlyPings()
			r.resetConn(b)
			r.storeAll("engine", "3")
			r.members.set("c1", "alice", true)
			b = r.loginNamed("alice", tabName)
			b.sub("status.c1.engine", "1")
			b.expectNothing()
			r.storeAll("engine", "4")
			b.expectTexts("1", "4")
		})
	}
}

// expectOnlyPings checks that only PINGs are pending, and waits until earlier operations have
// taken effect.
func (b *testClient) expectOnlyPings() {
	b.t.Helper()
	b.send("PING")
	line := b.readLine()
	for line == "PING" {
		line = b.readLine()
	}
	if line != "PONG" {
		b.t.Fatalf("got %q", line)
	}
}

func TestResumeIsRejectedAfterAccessLoss(t *testing.T) {
	t.Parallel()
	r := newResumeFixture(t)
	b := r.loginNamed("alice", tabName)
	b.sub("status.c1.engine", "1")
	r.resetConn(b)
	r.storeAll("engine", "1")
	r.members.set("c1", "alice", false)
	r.gateway.AccessChanged("c1")
	testkit.Eventually(t, "the grant is gone", func() bool { return r.gateway.Stats().Credentials == 0 })
	b = r.loginNamed("alice", tabName)
	b.send("SUB status.c1.engine 1", "PING")
	b.expect(`-ERR 'Permissions Violation for Subscription to "status.c1.engine": conversation "c1" is not found or not yours`)
	b.expect("PONG")
	b.expectNothing()
}

func TestDuplicateSubscriptionsBothResume(t *testing.T) {
	t.Parallel()
	r := newResumeFixture(t)
	b := r.loginNamed("alice", tabName)
	b.sub("status.c1.engine", "1")
	r.storeAll("engine", "1")
	b.expectTexts("1", "1")
	b.expect("PING")
	b.sub("status.c1.engine", "2") // starts after the first status
	b.send("PONG")
	b.expectOnlyPings()
	r.resetConn(b)
	r.storeAll("engine", "2")

	b = r.loginNamed("alice", tabName)
	b.send("SUB status.c1.engine 1")
	b.expectTexts("1", "2")
	b.send("SUB status.c1.engine 2")
	b.expectTexts("2", "2")
	b.send("SUB status.c1.engine 3") // only two subscriptions can resume
	b.expectOnlyPings()
	r.storeAll("engine", "3")
	got := []string{b.nextNonPing(), b.nextNonPing(), b.nextNonPing()}
	slices.Sort(got)
	for i, line := range got {
		if !strings.Contains(line, fmt.Sprintf("MSG status.c1.engine %d ", i+1)) {
			t.Fatalf("got %q", got)
		}
	}
}

// nextNonPing returns the next line that is not a PING.
func (b *testClient) nextNonPing() string {
	b.t.Helper()
	for {
		if line := b.readLine(); line != "PING" {
			return line
		}
	}
}

func TestResumeWhileOldSocketIsStillOpen(t *testing.T) {
	t.Parallel()
	r := newResumeFixture(t)
	old := r.loginNamed("alice", tabName)
	old.sub("status.c1.engine", "1")
	r.storeAll("engine", "1")
	old.expectTexts("1", "1")
	old.ackPing()
	r.storeAll("engine", "2") // sent to the old socket, which does not read it yet

	b := r.loginNamed("alice", tabName)
	b.send("SUB status.c1.engine 1")
	b.expectTexts("1", "2")
	r.storeAll("engine", "3")
	b.expectTexts("1", "3")
	// The old socket stays usable, as with a duplicated tab.
	old.expectTexts("1", "2", "3")
}

func TestFirstStatusAfterGapHasTruncatedHeader(t *testing.T) {
	t.Parallel()
	r := newResumeFixture(t)
	b := r.loginNamed("alice", tabName)
	b.sub("status.c1.engine", "1")
	r.storeAll("engine", "1")
	b.expectTexts("1", "1")
	b.ackPing()
	r.resetConn(b)
	r.storeAll("engine", "2", "3", "4")
	r.purge(4)
	b = r.loginNamed("alice", tabName)
	b.send("SUB status.c1.engine 1")
	if line := b.nextNonPing(); !strings.Contains(line, "Status-Truncated: 4\r\n") || !strings.Contains(line, "Nats-Sequence: 4\r\n") {
		t.Fatalf("got %q", line)
	}
	r.storeAll("engine", "5")
	if line := b.nextNonPing(); strings.Contains(line, "Status-Truncated") || !strings.Contains(line, "Nats-Sequence: 5\r\n") {
		t.Fatalf("got %q", line)
	}
}

func TestResumedSubscriptionsAreNotCountedAsChanges(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{
		ReceiptInterval: 20 * time.Millisecond,
		Limits:          limit.Options{SubscriptionChanges: limit.Rule{Value: 2}},
	})
	r.addConversations("alice", 4)
	for range 3 {
		b := r.loginNamed("alice", tabName)
		b.spendFreeChanges("c1", "c2")
		b.sub("status.c1.engine", "1")
		b.sub("status.c2.engine", "2")
		r.resetConn(b)
	}
	b := r.loginNamed("alice", tabName)
	b.sub("status.c1.engine", "1")
	b.sub("status.c2.engine", "2")
	b.send("SUB status.c2.tool 3")
	b.expect(`-ERR 'Permissions Violation for Subscription to "status.c2.tool": more than 2 subscription changes`)
}

func TestRepeatedReconnectsPreserveStatusesAndOrder(t *testing.T) {
	t.Parallel()
	const statuses = 500
	r := newResumeFixture(t)
	b := r.loginNamed("alice", tabName)
	b.sub("status.c1.*", "1")
	var publishing sync.WaitGroup
	publishing.Go(func() {
		categories := []string{"engine", "tool", "info"}
		for i := range statuses {
			r.store("c1", categories[i%len(categories)], fmt.Sprint(i))
		}
	})
	defer publishing.Wait()

	seen := map[int]bool{} // by sequence
	reconnects := 0
	for ; len(seen) < statuses; reconnects++ {
		if reconnects > 0 {
			b = r.loginNamed("alice", tabName)
			b.send("SUB status.c1.* 1")
		}
		newest := map[string]int{} // by subject
		willAck, minReads := rand.IntN(3) > 0, rand.IntN(60)
		for n := 0; n < minReads || willAck; {
			line := b.readLine()
			if line == "PING" {
				if willAck {
					b.send("PONG")
					willAck = false
				}
				if len(seen) == statuses {
					break
				}
				continue
			}
			subject, seq := parsePosition(t, line)
			if seq <= newest[subject] {
				t.Fatalf("%s: %d comes after %d", subject, seq, newest[subject])
			}
			newest[subject], seen[seq] = seq, true
			n++
			if len(seen) == statuses {
				break
			}
		}
		_ = b.conn.Close() // races with the next connection
	}
	t.Logf("%d statuses over %d reconnects", len(seen), reconnects)
}

// parsePosition returns the subject and sequence of a message.
func parsePosition(t testing.TB, line string) (subject string, seq int) {
	t.Helper()
	fields := strings.Fields(line)
	_, rest, ok := strings.Cut(line, "Nats-Sequence: ")
	if !ok {
		t.Fatalf("no sequence in %q", line)
	}
	_, err := fmt.Sscan(rest, &seq)
	testkit.Must(t, err)
	return fields[1], seq
}

func TestTruncatedHeaderSkipsDeniedStatus(t *testing.T) {
	t.Parallel()
	r := newResumeFixture(t)
	r.callout.set(func(c *fakeCallout) {
		c.grant = func(_ string, claims *jwt.UserClaims) { claims.Sub.Deny.Add("status.c1.secret") }
	})
	b := r.loginNamed("alice", tabName)
	b.sub("status.c1.*", "1")
	r.storeAll("engine", "1")
	b.expectTexts("1", "1")
	b.ackPing()
	r.resetConn(b)
	r.storeAll("engine", "2", "3")
	r.storeAll("secret", "4")
	r.storeAll("engine", "5", "6")
	r.purge(4)
	b = r.loginNamed("alice", tabName)
	b.send("SUB status.c1.* 1")
	if line := b.nextNonPing(); !strings.Contains(line, "Status-Truncated: 4\r\n") || !strings.Contains(line, "Nats-Sequence: 5\r\n") {
		t.Fatalf("got %q", line)
	}
	if line := b.nextNonPing(); strings.Contains(line, "Status-Truncated") || !strings.Contains(line, "Nats-Sequence: 6\r\n") {
		t.Fatalf("got %q", line)
	}
}

// A resuming client must not need one callout for its login and another for its first SUB.
func TestResumedClientNeedsOneCallout(t *testing.T) {
	t.Parallel()
	r, _ := newPrevalidatingFixture(t, gateway.Options{ReceiptInterval: 20 * time.Millisecond})
	r.members.set("c1", "alice", true)
	r.members.set("c2", "alice", true)
	b := r.loginNamed("alice/first", tabName)
	b.sub("status.c1.engine", "1")
	b.sub("status.c2.engine", "2")
	r.resetConn(b)
	calls := r.callout.count()
	r.members.set("c2", "alice", false)       // must be left out of the new grant
	b = r.loginNamed("alice/second", tabName) // a token without a cached grant
	b.sub("status.c1.engine", "1")
	if got := r.callout.count() - calls; got != 1 {
		t.Errorf("%d decisions", got)
	}
	b.send("SUB status.c2.engine 2")
	if got := b.expect("-ERR"); !strings.Contains(got, "not found or not yours") {
		t.Errorf("got %s", got)
	}
	// Another user with the same connection name does not benefit from alice's checkpoints.
	calls = r.callout.count()
	r.members.set("c1", "bob", true)
	r.loginNamed("bob", tabName).sub("status.c1.engine", "1")
	if got := r.callout.count() - calls; got != 2 {
		t.Errorf("%d callouts for bob, want one for the login and one for the SUB", got)
	}
}

func TestLoginWithMoreCheckpointsThanGrantCapacity(t *testing.T) {
	t.Parallel()
	r, _ := newPrevalidatingFixture(t, gateway.Options{})
	r.addConversations("alice", 120)
	k := checkpoint.Key{User: "alice", Name: tabName}
	h := r.checkpoints.Open(k)
	for i := range 120 {
		h.Set(map[string]checkpoint.Checkpoint{fmt.Sprintf("status.c%d.engine", i): {Place: streampos.Position{After: 1}, Subscriptions: 1}})
	}
	h.Close()
	if got := len(r.checkpoints.Subjects(k)); got != 120 {
		t.Fatalf("%d checkpoints", got)
	}
	r.loginNamed("alice", tabName)
	if got := r.callout.count(); got != 1 {
		t.Errorf("%d decisions", got)
	}
}
