//go:build integration

package gateway_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/gateway"
	"github.com/statuswire/statuswire/internal/store/history"
)

// expectText reads a status and checks its text.
func (b *testClient) expectText(rest, text string) {
	b.t.Helper()
	if got := b.expectMsg(rest); !strings.Contains(got, fmt.Sprintf(`{"text":%q}`, text)) {
		b.t.Fatalf("got %q, want %q", got, text)
	}
}

func TestSequenceGapIsRecoveredOrEndsSubscriptions(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.members.set("c1", "alice", true)
	first, second := r.login("alice"), r.login("alice")
	first.sub("status.c1.engine", "1")
	first.sub("status.c1.tool", "2")
	second.sub("status.c1.engine", "1")

	r.store("c1", "engine", "A")
	r.storeWithoutRepublish("c1", "engine", "B")
	r.store("c1", "engine", "C")
	for _, b := range []*testClient{first, second} {
		for _, text := range []string{"A", "B", "C"} {
			b.expectText("status.c1.engine 1", text)
		}
	}

	r.reads.failAll(history.ErrUnavailable)
	r.storeWithoutRepublish("c1", "engine", "D")
	r.store("c1", "engine", "E")
	const reason = `-ERR 'Permissions Violation for Subscription to "status.c1.engine": ` +
		`statuses of "status.c1.engine" are missing and could not be fetched: subscribe again and read the history'`
	first.expect(reason)
	second.expect(reason)
	r.store("c1", "tool", "other subscriptions go on")
	first.expectText("status.c1.tool 2", "other subscriptions go on")

	// Gaps cannot be detected while the stream is unavailable. An -ERR would end the
	// subscription permanently, whereas a closed client reconnects.
	first.send("SUB status.c1.engine 3")
	if errs := first.expectClosed(1013); len(errs) > 0 {
		t.Errorf("got errors %q, want none", errs)
	}
	r.reads.failAll(nil)
	reconnected := r.login("alice")
	reconnected.sub("status.c1.engine", "1")
	r.store("c1", "engine", "F")
	reconnected.expectText("status.c1.engine 1", "F")
}

// An -ERR would end the subscription permanently. A closed client keeps its checkpoint and
// reconnects by itself.
func TestResumableClientReconnectsAfterFailedGapRecovery(t *testing.T) {
	t.Parallel()
	r := newResumeFixture(t)
	b := r.loginNamed("alice", tabName)
	b.sub("status.c1.engine", "1")
	r.storeAll("engine", "1")
	b.expectTexts("1", "1")
	b.ackPing()
	r.reads.failAll(history.ErrUnavailable)
	r.storeWithoutRepublish("c1", "engine", "2")
	r.storeAll("engine", "3")
	if errs := b.expectClosed(1013); len(errs) > 0 {
		t.Errorf("got errors %q, want none", errs)
	}
	r.reads.failAll(nil)
	b = r.loginNamed("alice", tabName)
	b.send("SUB status.c1.engine 1")
	b.expectTexts("1", "2", "3")
}
