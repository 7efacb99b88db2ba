package fanout

import (
	"container/list"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"sync"
	"sync/atomic"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/delivery/fanout/topic"
	"github.com/statuswire/statuswire/internal/delivery/recovery"
	"github.com/statuswire/statuswire/internal/delivery/replaycache"
	"github.com/statuswire/statuswire/internal/platform/lifecycle"
)

// ErrStopped is returned by Subscribe and SubscribeAfter after Stop.
var ErrStopped = errors.New("the fan-out has stopped")

// feedSet holds the feeds of one connection. Safe for concurrent use.
type feedSet struct {
	opts   Options
	nc     *nats.Conn
	shared *topic.Shared
	seed   maphash.Seed
	shards []chan arrival
	maker  topic.Maker // of the connection's read loop
	// due says which feeds are to be checked.
	due *dueQueue

	mu     sync.Mutex // guards what follows
	feeds  map[key]*feed
	groups map[groupKey]*group
	begun  map[member]int // of the groups, by who has begun them
	kept   *list.List     // of *feed, who left first in front
	purged map[*feed]bool // remember nothing until their stream is known again: true in the next turn

	marks   sync.Map // *topic.Message → waiterOf: no messages, see barrier.go
	stream  streamState
	newest  atomic.Uint64 // the highest sequence of which this node has heard
	unheard atomic.Bool   // what is ordered to be deleted does not reach the fan-out
	opener  opener        // of topics that begin where the stream is
	plain   opener        // of the others, who need not wait for it
	room    room
	routed  atomic.Bool // the server has routes to others

	tasks lifecycle.Group // shards, menders, who catches up, and what else was begun
}

// newFeedSet makes an empty set on the connection nc. It starts nothing.
func newFeedSet(nc *nats.Conn, repair recovery.Repair, opts Options) *feedSet {
	s := &feedSet{
		opts: opts, nc: nc, seed: maphash.MakeSeed(), due: newDueQueue(turnsIn(opts.CheckEvery)),
		feeds: map[key]*feed{}, groups: map[groupKey]*group{}, begun: map[member]int{}, kept: list.New(), purged: map[*feed]bool{},
		room: room{nc: nc, max: max(0, opts.MaxSubscriptions)},
	}
	ctx := s.tasks.Context()
	s.shared = &topic.Shared{
		Options: opts.topicOptions(), Context: ctx, Repair: awaited(ctx, repair, opts.Await),
		Replays: topic.NewReplays(), Begin: s.tasks.Go, State: s.recallable, MakeRoom: s.makeRoom,
	}
	if opts.TailBytes > 0 {
		s.shared.Tails = replaycache.NewStore(replaycache.Limits{Bytes: opts.TailBytes, TopicBytes: opts.MaxTailBytes, TopicStatuses: opts.MaxTail})
	}
	for range opts.Shards {
		s.shards = append(s.shards, make(chan arrival, opts.ShardQueue))
	}
	return s
}

// start begins to deliver.
func (s *feedSet) start() {
	for _, shard := range s.shards {
		s.tasks.Go(func() { s.serve(shard) })
	}
}

// ctx ends with the set.
func (s *feedSet) ctx() context.Context { return s.shared.Context }

// counts is what the topics did so far.
func (s *feedSet) counts() *topic.Counts { return &s.shared.Counts }

// stop ends every topic and returns when all goroutines have ended. Stopping
// twice, or without Start, is fine.
func (s *feedSet) stop(ctx context.Context) error {
	s.mu.Lock()
	s.tasks.Close()
	topics := s.feeds
	s.feeds = map[key]*feed{}
	for _, f := range topics {
		s.unkeepLocked(f)
	}
	s.mu.Unlock()
	s.tasks.Cancel() // what is about to open gives up
	for _, f := range topics {
		s.release(f, false)
	}
	if err := s.tasks.Wait(ctx); err != nil {
		return fmt.Errorf("stop the fan-out: %w", err)
	}
	return nil
}

func (s *feedSet) heard(seq uint64) {
	if s.opts.OnSequence != nil {
		s.opts.OnSequence(seq)
	}
	for was := s.newest.Load(); seq > was && !s.newest.CompareAndSwap(was, seq); was = s.newest.Load() {
	}
}
