package topic_test

import (
	"context"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/delivery/fanout/topic"
	"github.com/statuswire/statuswire/internal/delivery/recovery"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
)

// blockingReader serves gap recovery from a fixed list. Each read blocks until release is
// closed.
type blockingReader struct {
	recovery.StreamReader
	stored  []recovery.StoredStatus
	release chan struct{}

	mu         sync.Mutex // guards the fields below
	recoveries int
}

func (s *blockingReader) RecoverGap(string, streampos.Position) recovery.Replay {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.recoveries++
	return s
}

func (s *blockingReader) Next(context.Context) (recovery.Page, error) {
	<-s.release
	return recovery.Page{Statuses: s.stored, UpTo: s.stored[len(s.stored)-1].Sequence, Done: true}, nil
}

func (s *blockingReader) recoveryCount() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.recoveries
}

// stubUpstream is an Upstream that does nothing.
type stubUpstream struct{ topic.Upstream }

func (stubUpstream) MayCache() bool                   { return true }
func (stubUpstream) CheckSoon()                       {}
func (stubUpstream) InterruptedAfter() (uint64, bool) { return 0, false }

// chanReceiver is a receiver that sends each sequence on the channel.
type chanReceiver chan uint64

func (h chanReceiver) Deliver(m *topic.Message, _ *topic.Subscription) { h <- m.Sequence }
func (h chanReceiver) Ended(*topic.Subscription, string)               { close(h) }
func (h chanReceiver) Deleted(uint64)                                  {}

// A live message queued during recovery must not be replaced by a gap, or it would never be
// delivered.
func TestGapsFoundDuringRecoveryAreMergedAfterLiveMessages(t *testing.T) {
	fetch := &blockingReader{release: make(chan struct{})}
	subjects := map[uint64]string{1: "engine", 2: "tool", 3: "engine", 4: "info"}
	for _, seq := range slices.Sorted(maps.Keys(subjects)) {
		fetch.stored = append(fetch.stored, recovery.StoredStatus{Subject: "status.c1." + subjects[seq], Sequence: seq})
	}
	shared := &topic.Shared{
		Options: topic.Options{MaxWaiting: 10, RepairTimeout: time.Minute, RepairAttempts: 1},
		Context: t.Context(), Reader: fetch,
		Go: func(do func()) bool { go do(); return true }, // ends after the last gap
	}
	c1 := shared.NewTopic("status.c1.*", false, stubUpstream{})
	c1.Start(topic.InitialState{})
	got := make(chanReceiver, 10)
	c1.Add(topic.NewSubscription("status.c1.*", "", "1", got))

	missing := func(last map[string]uint64) {
		c1.RecoverMissing(&recovery.Gap{Subject: "status.c1.*", Last: last})
	}
	missing(map[string]uint64{"status.c1.engine": 1})
	for fetch.recoveryCount() == 0 {
		time.Sleep(time.Millisecond)
	}
	c1.Receive(newMessage(&nats.Msg{
		Subject: "status.c1.engine", Header: nats.Header{"Nats-Sequence": {"3"}, "Nats-Last-Sequence": {"1"}},
	}))
	missing(map[string]uint64{"status.c1.tool": 2})
	missing(map[string]uint64{"status.c1.tool": 2, "status.c1.info": 4})
	close(fetch.release)

	var all []uint64
	for len(all) < len(subjects) {
		select {
		case seq := <-got:
			all = append(all, seq)
		case <-time.After(10 * time.Second):
			t.Fatalf("timed out after %v", all)
		}
	}
	if !slices.Equal(all, []uint64{1, 3, 2, 4}) {
		t.Errorf("got %v", all)
	}
	if n := fetch.recoveryCount(); n != 2 {
		t.Errorf("got %d recoveries, want 2", n)
	}
}
