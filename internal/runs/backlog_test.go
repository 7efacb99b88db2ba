//go:build integration

package runs_test

import (
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/protocol/inproc"
	"github.com/statuswire/statuswire/internal/runs"
	"github.com/statuswire/statuswire/internal/store/streams"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// sendUnacknowledged starts a run and submits a delta. The owner receives no reply from STATUS
// until release is called.
func (s *server) sendUnacknowledged() (replies *nats.Subscription, release func()) {
	s.do("", nil, `{"op":"start","run":"r","timeout":"1h"}`)
	held, released := make(chan struct{}), make(chan struct{})
	release = sync.OnceFunc(func() { close(released) })
	s.t.Cleanup(release)
	sub, err := inproc.Subscribe(s.deps.Ingest, s.deps.Ingest.NewInbox(), "", inproc.Handler{Message: func(*inproc.Msg) {
		close(held)
		<-released
	}})
	testkit.Must(s.t, err)
	testkit.Must(s.t, s.deps.Ingest.PublishRequest("ingest.other.info", sub.Subject, []byte(`{"text":"plain"}`)))
	<-held
	replies = s.inbox()
	s.check("a delta", s.submit("engine", delta("r", "a", "1", "kept"), replies.Subject), nil)
	return replies, release
}

// storeUntil stores plain statuses until done returns true.
func (s *server) storeUntil(what string, done func() bool) {
	s.t.Helper()
	testkit.Eventually(s.t, what, func() bool {
		_, err := s.client.Request("ingest.other.info", []byte(`{"text":"plain"}`), testkit.WaitLimit)
		testkit.Must(s.t, err)
		return done()
	})
}

func (s *server) expectReply(replies *nats.Subscription, want *status.Error) {
	s.t.Helper()
	m, err := replies.NextMsg(testkit.WaitLimit)
	testkit.Must(s.t, err)
	s.check("the delta", status.ErrorOf(m.Data), want)
}

func TestBacklogDoesNotMakeRunsUnavailable(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	replies, release := s.sendUnacknowledged()
	sent := time.Now()
	s.storeUntil("the acknowledgement is overdue", func() bool { return time.Since(sent) > runs.AckTimeout+time.Second })
	release()
	s.expectReply(replies, nil)
}

func TestLostAckIsDetectedDespiteOtherTraffic(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	replies, release := s.sendUnacknowledged()
	s.LoseAcknowledgements()
	release()
	s.storeUntil("the publisher has a reply", func() bool {
		n, _, _ := replies.Pending()
		return n > 0
	})
	s.expectReply(replies, status.ErrUnavailable)
	if text := s.get("r").Parts["a"]; text != "kept" {
		t.Errorf("after recovery the run has %q", text)
	}
}

func TestStalledStreamFailsPendingDeltas(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	replies, _ := s.sendUnacknowledged()
	s.expectReply(replies, status.ErrUnavailable)
}
