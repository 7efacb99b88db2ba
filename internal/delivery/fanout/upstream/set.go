package upstream

import (
	"container/list"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/delivery/fanout/topic"
	"github.com/statuswire/statuswire/internal/delivery/recovery"
	"github.com/statuswire/statuswire/internal/delivery/replaycache"
)

// ErrStopped is returned by Join after Stop.
var ErrStopped = errors.New("the fan-out has stopped")

// Options are settings of the fan-out; it says what they mean, and sets them all.
type Options struct {
	topic.Options
	Shards           int
	ShardQueue       int
	Keep             time.Duration
	MaxKept          int
	Tails            replaycache.Limits
	MaxSubscriptions int
	CheckEvery       time.Duration
	Routes           func() []uint64
	Await            func(context.Context) error
}

// Set is the feeds of one connection. Safe for concurrent use.
type Set struct {
	opts   Options
	nc     *nats.Conn
	shared *topic.Shared
	seed   maphash.Seed
	shards []chan *nats.Msg
	// Due says which feeds are to be checked.
	Due *Due

	mu      sync.Mutex // guards what follows
	feeds   map[key]*Feed
	groups  map[groupKey]*group
	begun   map[member]int // of the groups, by who has begun them
	kept    *list.List     // of *Feed, who left first in front
	purged  map[*Feed]bool // remember nothing until their stream is known again: true in the next turn
	stopped bool

	bySub   sync.Map // *nats.Subscription → *Feed: whose message it is
	marks   sync.Map // *nats.Msg → waiterOf: no messages, see barrier.go
	stream  streamState
	newest  atomic.Uint64 // the highest sequence of which this node has heard
	unheard atomic.Bool   // what is ordered to be deleted does not reach the fan-out
	opener  opener        // of topics that begin where the stream is
	plain   opener        // of the others, who need not wait for it
	room    room
	routed  atomic.Bool // the server has routes to others

	cancel  context.CancelFunc // of what the topics share
	running sync.WaitGroup     // shards, menders, who catches up, and what else was begun
}

// New makes an empty set on the connection nc. It starts nothing.
func New(nc *nats.Conn, repair recovery.Repair, opts Options) *Set {
	ctx, cancel := context.WithCancel(context.Background())
	s := &Set{
		opts: opts, nc: nc, seed: maphash.MakeSeed(), cancel: cancel, Due: newDue(turnsIn(opts.CheckEvery)),
		feeds: map[key]*Feed{}, groups: map[groupKey]*group{}, begun: map[member]int{}, kept: list.New(), purged: map[*Feed]bool{},
		room: room{nc: nc, max: max(0, opts.MaxSubscriptions)},
	}
	s.shared = &topic.Shared{
		Options: opts.Options, Context: ctx, Repair: awaited(ctx, repair, opts.Await),
		Replays: topic.NewReplays(), Begin: s.Begin, State: s.Recallable, MakeRoom: s.makeRoom,
	}
	if opts.Tails.Bytes > 0 {
		s.shared.Tails = replaycache.NewStore(opts.Tails)
	}
	for range opts.Shards {
		s.shards = append(s.shards, make(chan *nats.Msg, opts.ShardQueue))
	}
	return s
}

// Start begins to deliver.
func (s *Set) Start() {
	for _, shard := range s.shards {
		s.running.Go(func() { s.serve(shard) })
	}
}

// Context ends with the set.
func (s *Set) Context() context.Context { return s.shared.Context }

// Counts is what the topics did so far.
func (s *Set) Counts() *topic.Counts { return &s.shared.Counts }

// Stop ends every topic and returns when all goroutines have ended. Stopping
// twice, or without Start, is fine.
func (s *Set) Stop(ctx context.Context) error {
	s.mu.Lock()
	s.stopped = true
	topics := s.feeds
	s.feeds = map[key]*Feed{}
	for _, f := range topics {
		s.unkeepLocked(f)
	}
	s.mu.Unlock()
	s.cancel() // what is about to open gives up
	for _, f := range topics {
		s.release(f, false)
	}
	done := make(chan struct{})
	go func() { s.running.Wait(); close(done) }()
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("stop the fan-out: %w", ctx.Err())
	}
}

// Begin runs do beside, unless the fan-out has stopped.
func (s *Set) Begin(do func()) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopped {
		return false
	}
	s.running.Go(do)
	return true
}

// Newest is the highest sequence of the stream of which this node has heard: who follows a
// topic from now on gets nothing of what is up to it.
func (s *Set) Newest() uint64 { return s.newest.Load() }

func (s *Set) heard(seq uint64) {
	for was := s.newest.Load(); seq > was && !s.newest.CompareAndSwap(was, seq); was = s.newest.Load() {
	}
}

// Flush returns when the server has the interest of every earlier Subscribe.
func (s *Set) Flush(ctx context.Context) error {
	return s.nc.FlushWithContext(ctx)
}

// Stats is what a Set has now.
type Stats struct {
	Feeds    int
	Kept     int // of these, without a receiver
	Upstream int // subscriptions of the connection, those of no feed included
	Limit    int // how many it may have; 0: no bound
	Tail     replaycache.Stats
}

// Stats returns the counts of now.
func (s *Set) Stats() Stats {
	s.mu.Lock()
	feeds, kept := len(s.feeds), s.kept.Len()
	s.mu.Unlock()
	var held replaycache.Stats
	if s.shared.Tails != nil {
		held = s.shared.Tails.Stats()
	}
	return Stats{Feeds: feeds, Kept: kept, Upstream: s.nc.NumSubscriptions(), Limit: s.room.max, Tail: held}
}
