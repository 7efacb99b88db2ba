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
type upstreamSet struct {
	opts    Options
	nc      *nats.Conn
	shared  *topic.Shared
	seed    maphash.Seed
	shards  []chan shardItem
	factory topic.MessageFactory // of the connection's read loop
	// due says which feeds are to be checked.
	checks *checkQueue

	mu              sync.Mutex // guards what follows
	upstreams       map[upstreamKey]*upstream
	groups          map[groupKey]*group
	groupsByCreator map[groupCreator]int // of the groups, by who has begun them
	idle            *list.List           // of *feed, who left first in front
	purged          map[*upstream]bool   // remember nothing until their stream is known again: true in the next turn

	barriers       sync.Map // *topic.Message → waiterOf: no messages, see barrier.go
	stream         stateCache
	newest         atomic.Uint64 // the highest sequence of which this node has heard
	cacheDisabled  atomic.Bool   // what is ordered to be deleted does not reach the fan-out
	resumableOpens openQueue     // of topics that begin where the stream is
	otherOpens     openQueue     // of the others, who need not wait for it
	capacity       capacity
	hasRoutes      atomic.Bool // the server has routes to others

	tasks lifecycle.Group // shards, menders, who catches up, and what else was begun
}

// newFeedSet makes an empty set on the connection nc. It starts nothing.
func newUpstreamSet(nc *nats.Conn, reader recovery.StreamReader, opts Options) *upstreamSet {
	s := &upstreamSet{
		opts: opts, nc: nc, seed: maphash.MakeSeed(), checks: newCheckQueue(bucketCount(opts.CheckEvery)),
		upstreams: map[upstreamKey]*upstream{}, groups: map[groupKey]*group{}, groupsByCreator: map[groupCreator]int{}, idle: list.New(), purged: map[*upstream]bool{},
		capacity: capacity{nc: nc, max: max(0, opts.MaxSubscriptions)},
	}
	ctx := s.tasks.Context()
	s.shared = &topic.Shared{
		Options: opts.topicOptions(), Context: ctx, Reader: withAccessGate(ctx, reader, opts.Await),
		ReplayQueue: topic.NewReplayQueue(), Go: s.tasks.Go, State: s.stateForCache, TrimCache: s.trimCache,
	}
	if opts.TailBytes > 0 {
		s.shared.CacheStore = replaycache.NewStore(replaycache.Limits{Bytes: opts.TailBytes, TopicBytes: opts.MaxTailBytes, TopicStatuses: opts.MaxTail})
	}
	for range opts.Shards {
		s.shards = append(s.shards, make(chan shardItem, opts.ShardQueue))
	}
	return s
}

// start begins to deliver.
func (s *upstreamSet) start() {
	for _, shard := range s.shards {
		s.tasks.Go(func() { s.serve(shard) })
	}
}

// ctx ends with the set.
func (s *upstreamSet) ctx() context.Context { return s.shared.Context }

// counts is what the topics did so far.
func (s *upstreamSet) counters() *topic.Counters { return &s.shared.Counters }

// stop ends every topic and returns when all goroutines have ended. Stopping
// twice, or without Start, is fine.
func (s *upstreamSet) stop(ctx context.Context) error {
	s.mu.Lock()
	s.tasks.Close()
	topics := s.upstreams
	s.upstreams = map[upstreamKey]*upstream{}
	for _, f := range topics {
		s.clearIdleLocked(f)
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

func (s *upstreamSet) observeSequence(seq uint64) {
	if s.opts.OnSequence != nil {
		s.opts.OnSequence(seq)
	}
	for prev := s.newest.Load(); seq > prev && !s.newest.CompareAndSwap(prev, seq); prev = s.newest.Load() {
	}
}
