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

// shelf has what is fetched to mend a topic. Each fetch waits until the test lets it go.
type shelf struct {
	recovery.Repair
	stored []recovery.Stored
	goOn   chan struct{}

	mu   sync.Mutex // guards what follows
	asks int
}

func (s *shelf) Mend(string, streampos.Position) recovery.Replay {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.asks++
	return s
}

func (s *shelf) Next(context.Context) (recovery.Piece, error) {
	<-s.goOn
	return recovery.Piece{Statuses: s.stored, UpTo: s.stored[len(s.stored)-1].Sequence, Done: true}, nil
}

func (s *shelf) asked() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.asks
}

// source is an upstream of which nothing is wanted.
type source struct{ topic.Upstream }

func (source) MayRemember() bool { return true }
func (source) CheckSoon()        {}

// heard is a receiver that tells what it gets.
type heard chan uint64

func (h heard) Deliver(m *topic.Message, _ *topic.Subscription) { h <- m.Sequence }
func (h heard) Ended(*topic.Subscription, string)               { close(h) }

// What comes live meanwhile must not be taken for the gap: nobody would deliver it.
func TestWhatChecksFindWhileATopicIsMendedIsFetchedTogetherBehindWhatCame(t *testing.T) {
	fetch := &shelf{goOn: make(chan struct{})}
	subjects := map[uint64]string{1: "engine", 2: "tool", 3: "engine", 4: "info"}
	for _, seq := range slices.Sorted(maps.Keys(subjects)) {
		fetch.stored = append(fetch.stored, recovery.Stored{Subject: "status.c1." + subjects[seq], Sequence: seq})
	}
	shared := &topic.Shared{
		Options: topic.Options{MaxWaiting: 10, RepairTimeout: time.Minute, RepairAttempts: 1},
		Context: t.Context(), Repair: fetch,
		Begin: func(do func()) bool { go do(); return true }, // ends with the last gap
	}
	c1 := shared.New("status.c1.*", false, source{})
	c1.Begin(topic.Beginning{})
	got := make(heard, 10)
	c1.Add(topic.NewSubscription("status.c1.*", "", "1", got))

	missing := func(last map[string]uint64) {
		c1.MendMissing(&recovery.Gap{Subject: "status.c1.*", Last: last})
	}
	missing(map[string]uint64{"status.c1.engine": 1})
	for fetch.asked() == 0 {
		time.Sleep(time.Millisecond)
	}
	c1.Take(newMessage(&nats.Msg{
		Subject: "status.c1.engine", Header: nats.Header{"Nats-Sequence": {"3"}, "Nats-Last-Sequence": {"1"}},
	}))
	missing(map[string]uint64{"status.c1.tool": 2})
	missing(map[string]uint64{"status.c1.tool": 2, "status.c1.info": 4})
	close(fetch.goOn)

	var all []uint64
	for len(all) < len(subjects) {
		select {
		case seq := <-got:
			all = append(all, seq)
		case <-time.After(10 * time.Second):
			t.Fatalf("got %v and no more", all)
		}
	}
	if !slices.Equal(all, []uint64{1, 3, 2, 4}) {
		t.Errorf("got %v", all)
	}
	if n := fetch.asked(); n != 2 {
		t.Errorf("asked %d times for what is missing", n)
	}
}
