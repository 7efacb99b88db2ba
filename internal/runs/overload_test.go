//go:build integration

package runs_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/runs"
	"github.com/statuswire/statuswire/internal/store/streams"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestFloodOfDeltasIsBoundedAndNeverDroppedSilently(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	queue, err := s.AcceptForwarded()
	testkit.Must(t, err)
	for _, id := range []string{"r0", "r1", "r2", "quiet", "unanswered", "answered"} {
		s.do("", nil, `{"op":"start","run":%q}`, id)
	}
	forward := func(reply, payload string) {
		testkit.Must(t, s.client.PublishMsg(&nats.Msg{Subject: runs.StatusSubject, Data: []byte(payload), Header: nats.Header{
			"Status-Route-Subject": {"status.c.engine"}, "Status-Route-Reply": {reply},
		}}))
		testkit.Must(t, s.deps.Ingest.FlushTimeout(testkit.WaitLimit)) // keeps the connection below max_pending
	}
	s.PostponeRollovers()
	resume := sync.OnceFunc(s.HoldJournal())
	defer resume()
	// Statuses wait behind their run's delta, and count by their size.
	const statusBytes = 60_000
	for i := range 3 {
		forward("", delta(fmt.Sprint("r", i), "a", "1", "x"))
	}
	_, limit := s.InFlight()
	for i := range limit/statusBytes + 10 {
		forward("", fmt.Sprintf(`{"run":"r%d","text":"x"%*s}`, i%3, statusBytes, ""))
	}
	testkit.Eventually(t, "the limit is reached", func() bool { bytes, _ := s.InFlight(); return bytes >= limit })
	s.check("another run's status", s.publish("engine", `{"run":"quiet","text":"x"}`), nil)

	replies := s.inbox()
	forward("", delta("unanswered", "a", "1", "lost"))
	forward(replies.Subject, delta("answered", "a", "1", "retried"))
	// The owner skips a message without headers, so these only fill the queue.
	for filler, waiting := []byte(strings.Repeat(" ", statusBytes)), 0; waiting < 66<<20; _, waiting, _ = queue.Pending() {
		testkit.Must(t, s.deps.Ingest.Publish(runs.StatusSubject, filler))
		testkit.Must(t, s.deps.Ingest.FlushTimeout(testkit.WaitLimit))
	}
	if bytes, _ := s.InFlight(); bytes > limit+2*statusBytes {
		t.Errorf("%d bytes are in flight", bytes)
	}
	resume()
	s.expectReply(replies, status.ErrOverloaded)
	s.wantFailed("unanswered", "", "overloaded")
	s.append(nil, "answered", "a", "1", "retried")
	testkit.Eventually(t, "nothing is in flight", func() bool { bytes, _ := s.InFlight(); return bytes == 0 })
}

func TestRunFailsIfIntakeDropsItsDelta(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	testkit.Must(t, s.AcceptLost())
	deps := s.deps
	deps.Clustered = true
	for id, node := range map[string]*runs.Service{"here": s.Service, "elsewhere": runs.New(deps, runs.Options{})} {
		s.do("", nil, `{"op":"start","run":%q}`, id)
		node.Lost(s.message("engine", delta(id, "a", "1", "lost"), ""), status.ErrOverloaded)
		testkit.Eventually(t, "the run ends", func() bool { return s.get(id).State.Ended() })
		s.wantFailed(id, "", "overloaded")
	}
}
