//go:build integration

package gateway_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/gateway"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestHistoryPausesWhenClientStopsReading(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.members.set("c1", "alice", true)
	const batches, size = 400, 128 << 10 // 50 MiB
	sent := r.pacedHistory(batches, size)
	b := r.login("alice")
	b.send("SUB _INBOX.a 1", "PUB edge.c1.history _INBOX.a 0", "")

	// The history is paused when nothing more is sent while the queue is not empty.
	var before int64
	testkit.Eventually(t, "the history is paused", func() bool {
		time.Sleep(100 * time.Millisecond)
		now := sent.Load()
		paused := now == before && r.gateway.Stats().Sheltered > 256<<10
		before = now
		return paused
	})
	if queued := r.gateway.Stats().Sheltered; queued > 512<<10 || before > 30<<20 {
		t.Errorf("%d bytes queued in the gateway, %d sent in total", queued, before)
	}
	// The client stays connected, and other clients are not delayed.
	other := r.login("alice")
	other.sub("status.c1.engine", "7")
	r.store("c1", "engine", "live")
	other.expectMsg("status.c1.engine 7 ")

	// When it resumes reading, it gets everything in order.
	for seq := 1; seq <= batches*10; seq++ {
		if got := b.expectMsg("_INBOX.a 1 "); !strings.Contains(got, fmt.Sprintf("Nats-Sequence: %d\r\n", seq)) {
			t.Fatalf("position %d has %.200q", seq, got)
		}
	}
	if got := b.expectMsg("_INBOX.a 1 "); !strings.Contains(got, "NATS/1.0 204 EOB") {
		t.Errorf("the end is %.100q", got)
	}
	if n := r.gateway.Stats().SlowCloses; n > 0 {
		t.Errorf("%d clients were closed as slow", n)
	}
}
