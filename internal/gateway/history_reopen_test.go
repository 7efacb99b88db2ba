package gateway_test

import (
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/checkpoint"
	"github.com/statuswire/statuswire/internal/gateway"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func withCheckpoints(t *testing.T, opts checkpoint.Options) func(*gateway.Deps) {
	store, err := checkpoint.New(opts)
	testkit.Must(t, err)
	return func(d *gateway.Deps) { d.Marks = store }
}

// leaveAfterHistory has a page acknowledge its history of one status, and breaks its connection.
func (r *fixture) leaveAfterHistory() {
	r.t.Helper()
	r.storeAll("engine", "1", "2", "3")
	b := r.loginNamed("alice", tabName)
	b.send("SUB status.c1.* 1")
	b.expectTexts("1", "3")
	b.ackPing()
	r.resetConn(b)
}

// The page has unsubscribed while it was offline, so the server still has the checkpoint.
func TestReopenedViewGetsHistory(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		opts  checkpoint.Options
		sid   string
		first string
		rest  []string
	}{
		"at once, with a new id": {checkpoint.Options{ResubscribeWithin: time.Hour}, "2", "3", []string{"4", "5", "6"}},
		"a moment later":         {checkpoint.Options{ResubscribeWithin: time.Nanosecond}, "1", "3", []string{"4", "5", "6"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newHistoryFixture(t, 1, withCheckpoints(t, c.opts))
			r.leaveAfterHistory()
			r.storeAll("engine", "4", "5", "6")
			dialedAt := time.Now()
			b := r.loginNamed("alice", tabName)
			lateAt := time.Now().Add(time.Since(dialedAt) + time.Millisecond) // the server allows for a round trip
			testkit.Eventually(t, "the SUB is late", func() bool { return time.Now().After(lateAt) })
			b.send("SUB status.c1.* " + c.sid)
			b.expectStatus(c.first, historyMark)
			b.expectTexts(c.sid, c.rest...)
		})
	}
}

// A page that makes a new client for each connection may subscribe in another order.
func TestResubscribeAfterAnotherSubjectOnlyResumes(t *testing.T) {
	t.Parallel()
	r := newHistoryFixture(t, 1, withCheckpoints(t, checkpoint.Options{ResubscribeWithin: time.Hour}))
	r.leaveAfterHistory()
	r.storeAll("engine", "4")
	b := r.loginNamed("alice", tabName)
	b.sub("status.c1.tool", "1")
	b.send("SUB status.c1.* 2")
	b.expectStatus("4", "")
}

func TestLateResubscribeWithoutHistoryOnlyResumes(t *testing.T) {
	t.Parallel()
	for _, query := range []string{"", "?history=0"} {
		r := newResumeFixture(t, withCheckpoints(t, checkpoint.Options{ResubscribeWithin: time.Nanosecond}))
		r.url += query
		r.storeAll("engine", "old")
		b := r.loginNamed("alice", tabName)
		b.sub("status.c1.*", "1")
		r.storeAll("engine", "seen")
		b.expectTexts("1", "seen")
		b.ackPing()
		r.resetConn(b)
		r.storeAll("engine", "missed")
		b = r.loginNamed("alice", tabName)
		b.send("SUB status.c1.* 2")
		b.expectStatus("missed", "")
	}
}
