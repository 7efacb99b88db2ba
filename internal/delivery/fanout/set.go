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

// upstreamSet holds the upstreams of one connection. It is safe for concurrent use.
type upstreamSet struct {
	opts    Options
	nc      *nats.Conn
	shared  *topic.Shared
	seed    maphash.Seed
	shards  []chan shardItem
	factory topic.MessageFactory // owned by the connection's read loop
	checks  *checkQueue
	changes changeLog

	mu              sync.Mutex // guards the fields below
	upstreams       map[upstreamKey]*upstream
	groups          map[groupKey]*group
	groupsByCreator map[groupCreator]int // number of groups per creator
	idle            *list.List           // idle *upstream values, oldest first
	purged          map[*upstream]bool   // upstreams with caching suspended; see agePurges for the value

	barriers       sync.Map // marker *topic.Message → barrierWaiter; see barrier.go
	stream         stateCache
	contact        contact
	newest         atomic.Uint64 // highest sequence that this node has seen
	cacheDisabled  atomic.Bool   // set if the fan-out cannot observe deletions
	resumableOpens openQueue     // topics that need the stream's position
	otherOpens     openQueue     // topics that need not wait for the stream
	capacity       capacity
	awaiting       atomic.Int32 // shards that wait for access data
	hasRoutes      atomic.Bool  // the server has routes to other nodes

	tasks lifecycle.Group // shard, recovery, catch-up and check goroutines
}

// newUpstreamSet creates an empty set for nc without starting it.
func newUpstreamSet(nc *nats.Conn, reader recovery.StreamReader, opts Options) *upstreamSet {
	s := &upstreamSet{
		opts: opts, nc: nc, seed: maphash.MakeSeed(), checks: newCheckQueue(bucketCount(opts.CheckEvery)),
		upstreams: map[upstreamKey]*upstream{}, groups: map[groupKey]*group{}, groupsByCreator: map[groupCreator]int{}, idle: list.New(), purged: map[*upstream]bool{},
		capacity: capacity{nc: nc, max: max(0, opts.MaxSubscriptions)},
	}
	s.contact.maxPause = s.bucketInterval() + 3*stateTTL
	ctx := s.tasks.Context()
	s.shared = &topic.Shared{
		Options: opts.topicOptions(), Context: ctx, Reader: withAccessGate(ctx, reader, opts.Await),
		ReplayQueue: topic.NewReplayQueue(), Go: s.tasks.Go, State: s.stateForCache, TrimCache: s.trimCache,
		Pauses: opts.Await != nil,
	}
	if opts.TailBytes > 0 {
		s.shared.CacheStore = replaycache.NewStore(replaycache.Limits{Bytes: opts.TailBytes, TopicBytes: opts.MaxTailBytes, TopicStatuses: opts.MaxTail})
	}
	for range opts.Shards {
		s.shards = append(s.shards, make(chan shardItem, opts.ShardQueue))
	}
	return s
}

// start starts the shard goroutines.
func (s *upstreamSet) start() {
	for _, shard := range s.shards {
		s.tasks.Go(func() { s.serve(shard) })
	}
}

// ctx returns a context that is canceled by stop.
func (s *upstreamSet) ctx() context.Context { return s.shared.Context }

// counters returns the counters shared by all topics.
func (s *upstreamSet) counters() *topic.Counters { return &s.shared.Counters }

// stop ends every topic and waits for all goroutines to exit. It may be called twice, or
// without start.
func (s *upstreamSet) stop(ctx context.Context) error {
	s.mu.Lock()
	s.tasks.Close()
	topics := s.upstreams
	s.upstreams = map[upstreamKey]*upstream{}
	for _, f := range topics {
		s.clearIdleLocked(f)
	}
	s.mu.Unlock()
	s.tasks.Cancel() // aborts pending opens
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
