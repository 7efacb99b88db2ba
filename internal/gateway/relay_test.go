package gateway_test

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/gateway"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// handleHistory subscribes handler to edge.<c>.history.<user>.<node>.
func (r *fixture) handleHistory(handler func(m *nats.Msg)) {
	r.t.Helper()
	_, err := r.edge.Subscribe("edge.*.history.*.*", handler)
	testkit.Must(r.t, err)
	testkit.Must(r.t, r.edge.FlushTimeout(testkit.WaitLimit))
}

// replyStatus sends one status of a multi-message reply. flow is its flow control subject, if
// any.
func (r *fixture) replyStatus(to *nats.Msg, seq int, data, flow string) {
	r.reply(&nats.Msg{Subject: to.Reply, Reply: flow, Data: []byte(data), Header: nats.Header{
		status.HeaderSequence: {fmt.Sprint(seq)}, status.HeaderSubject: {"status.c1.engine"},
		status.HeaderTimeStamp: {"2026-01-19T12:00:00Z"}, "Description": {"the publisher's own"},
	}})
}

// reply publishes a reply. A closed connection is not an error, because the test may have
// ended.
func (r *fixture) reply(m *nats.Msg) {
	if err := r.edge.PublishMsg(m); !errors.Is(err, nats.ErrConnectionClosed) {
		testkit.Must(r.t, err)
	}
}

// replyEnd sends the end marker of a multi-message reply.
func (r *fixture) replyEnd(to *nats.Msg, header nats.Header) {
	if header == nil {
		header = nats.Header{}
	}
	header.Set("Status", "204")
	header.Set("Description", "EOB")
	r.reply(&nats.Msg{Subject: to.Reply, Header: header})
}

func TestMultiMessageReply(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{MaxRequests: 1})
	r.members.set("c1", "alice", true)
	requests := make(chan *nats.Msg, 10)
	r.handleHistory(func(m *nats.Msg) { requests <- m })
	b := r.login("alice")
	b.send("SUB _INBOX.a 1", "PUB edge.c1.history _INBOX.a 11", `{"after":5}`)
	m := <-requests
	if string(m.Data) != `{"after":5}` || m.Subject != "edge.c1.history.alice.statuswire" {
		t.Fatalf("asked %s %s", m.Subject, m.Data)
	}
	r.replyStatus(m, 6, "six", "")
	head := "NATS/1.0\r\nDescription: the publisher's own\r\nNats-Sequence: 6\r\nNats-Subject: status.c1.engine\r\nNats-Time-Stamp: 2026-01-19T12:00:00Z\r\n\r\n"
	if got, want := b.expectMsg("_INBOX.a 1 "), fmt.Sprintf("HMSG _INBOX.a 1 %d %d\t%ssix", len(head), len(head)+3, head); got != want {
		t.Fatalf("got  %q\nwant %q", got, want)
	}
	r.replyStatus(m, 7, "", "") // an empty status does not end the reply
	b.expectMsg("_INBOX.a 1 ")

	// The request counts as pending until its last message.
	b.send("PUB edge.c1.join _INBOX.a 0", "")
	b.expect(`-ERR 'Permissions Violation for Publish to "edge.c1.join": 1 requests wait`)
	r.replyEnd(m, nats.Header{status.HeaderCount: {"2"}, status.HeaderNextAfter: {"9"}})
	head = "NATS/1.0 204 EOB\r\nStatus-Count: 2\r\nStatus-Next-After: 9\r\n\r\n"
	if got, want := b.expectMsg("_INBOX.a 1 "), fmt.Sprintf("HMSG _INBOX.a 1 %d %d\t%s", len(head), len(head), head); got != want {
		t.Fatalf("got  %q\nwant %q", got, want)
	}
	r.replyStatus(m, 8, "too late", "")
	b.send("PUB edge.c1.history _INBOX.a 0", "")
	m = <-requests
	r.replyEnd(m, nil)
	b.expect("HMSG _INBOX.a 1 20 20\tNATS/1.0 204 EOB") // the late status must not be delivered
}

// An external callout may grant individual categories. History must not include the others.
func TestHistoryIsFilteredByGrant(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.members.set("c1", "alice", true)
	r.callout.set(func(c *fakeCallout) {
		c.grant = func(_ string, claims *jwt.UserClaims) {
			if claims.Sub.Allow.Contains("status.c1.*") {
				claims.Sub.Allow.Remove("status.c1.*")
				claims.Sub.Allow.Add("status.c1.engine", "status.c1.tool")
				claims.Sub.Deny.Add("status.c1.tool")
			}
		}
	})
	requests := make(chan *nats.Msg, 1)
	r.handleHistory(func(m *nats.Msg) { requests <- m })
	b := r.login("alice")
	b.send("SUB _INBOX.a 1", "PUB edge.c1.history _INBOX.a 0", "")
	m := <-requests
	for i, category := range []string{"secret", "engine", "tool", "engine"} {
		testkit.Must(t, r.edge.PublishMsg(&nats.Msg{Subject: m.Reply, Data: []byte(category), Header: nats.Header{
			status.HeaderSequence: {fmt.Sprint(i)}, status.HeaderSubject: {"status.c1." + category},
		}}))
	}
	r.replyEnd(m, nats.Header{status.HeaderCount: {"4"}})
	for range 2 {
		if got := b.expectMsg("_INBOX.a 1 "); !strings.HasSuffix(got, "\r\n\r\nengine") {
			t.Errorf("got %q", got)
		}
	}
	if got := b.expectMsg("_INBOX.a 1 "); !strings.Contains(got, "204 EOB\r\nStatus-Count: 2\r\n") {
		t.Errorf("the end is %q", got)
	}
}

func TestGatewayRepliesOnlyToFlowControlSubjects(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.members.set("c1", "alice", true)
	requests, published := make(chan *nats.Msg, 10), make(chan *nats.Msg, 10)
	r.handleHistory(func(m *nats.Msg) { requests <- m })
	_, err := r.edge.Subscribe("edge.*.*.*.*", func(m *nats.Msg) {
		if !strings.HasPrefix(m.Subject, "edge.c1.history.") {
			published <- m
		}
	})
	testkit.Must(t, err)
	testkit.Must(t, r.edge.FlushTimeout(testkit.WaitLimit))
	b := r.login("alice")
	b.send("SUB _INBOX.a 1", "PUB edge.c1.history _INBOX.a 0", "")
	m := <-requests
	r.replyStatus(m, 1, "x", "edge.c1.join.bob") // the gateway must not publish to this subject
	r.replyStatus(m, 2, "x", "edge.c1.flow.abc")
	r.replyStatus(m, 3, "x", "edge.c1.flow.abc.statuswire")
	for range 3 {
		if got := b.expectMsg("_INBOX.a 1 "); strings.Contains(got, "flow") {
			t.Errorf("the client sees %q", got)
		}
	}
	if got := <-published; got.Subject != "edge.c1.flow.abc.statuswire" || len(got.Data) > 0 || got.Reply != "" {
		t.Errorf("reported %s %q", got.Subject, got.Data)
	}
	r.replyEnd(m, nil)
	b.expectMsg("_INBOX.a 1 ")
	r.replyStatus(m, 4, "x", "edge.c1.join.late")
	r.replyStatus(m, 5, "x", "edge.c1.flow.late.statuswire")
	if got := <-published; got.Subject != "edge.c1.flow.late.statuswire" || string(got.Data) != "gone" || got.Reply != "" {
		t.Errorf("after the request ended: published %s %q", got.Subject, got.Data)
	}
}

// pacedHistory replies with batches, each after a flow control message. It returns a counter of
// the bytes sent.
func (r *fixture) pacedHistory(batches, size int) *atomic.Int64 {
	var sent atomic.Int64
	ready, done := make(chan struct{}, 1), make(chan struct{})
	end := sync.OnceFunc(func() { close(done) })
	r.t.Cleanup(end)
	_, err := r.edge.Subscribe("edge.*.flow.*.*", func(m *nats.Msg) {
		if string(m.Data) == status.EdgeFlowGone {
			end()
			return
		}
		ready <- struct{}{}
	})
	testkit.Must(r.t, err)
	data := strings.Repeat("x", size/10)
	r.handleHistory(func(m *nats.Msg) {
		go func() { // exits after the last batch, or when the request or test ends
			for batch := range batches {
				if batch > 0 {
					select {
					case <-ready:
					case <-done:
						return
					}
				}
				for i := range 10 {
					flow := ""
					if i == 9 {
						flow = "edge.c1.flow.abc.statuswire"
					}
					r.replyStatus(m, 1+batch*10+i, data, flow)
					sent.Add(int64(len(data)))
				}
			}
			r.replyEnd(m, nil)
		}()
	})
	return &sent
}

func TestDisconnectDuringPausedHistoryDoesNotLeak(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.members.set("c1", "alice", true)
	r.pacedHistory(400, 128<<10)
	b := r.login("alice")
	testkit.Must(t, b.conn.(*net.TCPConn).SetReadBuffer(4096))
	b.send("SUB _INBOX.a 1", "PUB edge.c1.history _INBOX.a 0", "")
	testkit.Eventually(t, "the history waits", func() bool { return r.gateway.Stats().Sheltered > 256<<10 })
	testkit.Must(t, b.conn.(*net.TCPConn).SetLinger(0))
	testkit.Must(t, b.conn.Close())
	testkit.Eventually(t, "the socket is gone", func() bool { return r.gateway.Stats().Sockets == 0 })
	// TestMain checks for leaked goroutines.
}
