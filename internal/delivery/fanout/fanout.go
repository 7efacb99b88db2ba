package fanout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/delivery/fanout/topic"
	"github.com/statuswire/statuswire/internal/delivery/recovery"
	"github.com/statuswire/statuswire/internal/delivery/replaycache"
	"github.com/statuswire/statuswire/internal/platform/options"
	"github.com/statuswire/statuswire/internal/protocol/inproc"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
)

// Options configures a Fanout. A zero field selects its default.
type Options struct {
	// Shards is the number of delivery goroutines. A topic always uses the same one. Default:
	// GOMAXPROCS.
	Shards int
	// ShardQueue is the number of messages that may be queued per shard. Further messages are
	// dropped and later recovered as a gap. Default 8192.
	ShardQueue int
	// MaxWaiting is the number of messages that a topic may buffer during gap recovery. Further
	// messages are dropped and later recovered as another gap. Default 1024.
	MaxWaiting int
	// MaxHeld and MaxHeldBytes limit the live messages, and their payload bytes, buffered for a
	// subscription that is catching up. If a limit is exceeded, the buffer is discarded and the
	// messages are read from the stream instead. Defaults 256 and 256 KiB.
	MaxHeld      int
	MaxHeldBytes int
	// RepairTimeout limits one attempt to recover a gap. Default 2 s.
	RepairTimeout time.Duration
	// ReplayTimeout limits one read for a subscription that is catching up, excluding the wait
	// in the fair queue. Default 30 s.
	ReplayTimeout time.Duration
	// RepairAttempts is the minimum number of attempts to recover a gap, replay missed statuses
	// or open a topic, before the affected subscriptions fail. Default 5.
	RepairAttempts int
	// Patience is the minimum time for which those attempts continue. It is long enough for the
	// stream to elect a new leader. Default 15 s.
	Patience time.Duration
	// RetryWait is the delay after the first failed attempt, and grows with each further one. A
	// failed check is retried after ten times this delay. Default 100 ms.
	RetryWait time.Duration
	// CheckEvery is the interval at which each topic is compared with the stream to find lost
	// statuses. Topics are also checked after a leader change, a reconnect or dropped messages.
	// Default 30 s.
	CheckEvery time.Duration
	// Keep is how long the topic of a single conversation stays open after its last receiver
	// has left, for clients that reconnect. Default 0, which closes it immediately.
	Keep time.Duration
	// MaxKept limits the number of idle topics. The longest idle topic is evicted first, also
	// when a new topic needs its subscription slot. Default 10,000.
	MaxKept int
	// TailBytes is the total size of the replay cache, which serves recent statuses to
	// reconnecting clients. When it is full, idle topics are evicted first, then the oldest
	// statuses. Default 32 MiB; a negative value disables the cache.
	//
	// MaxTail and MaxTailBytes limit the cache of one topic. Defaults 1024 statuses and 256
	// KiB.
	TailBytes    int
	MaxTail      int
	MaxTailBytes int
	// MaxSubscriptions is the server's subscription limit for the connection. Subscribing to a
	// new subject close to the limit fails with ErrUpstreamLimit. Default: unlimited.
	MaxSubscriptions int
	// Interest lists the server's subscriptions for the connection with the given client id. It
	// is called to find out which subscription the server has rejected. If it is nil, a
	// rejected topic receives statuses only through its periodic checks.
	Interest func(clientID uint64) ([]Interest, error)
	// OnSequence, if set, is called with the highest sequence of each batch before it is
	// delivered. It must not block.
	OnSequence func(uint64)
	// OnQueued, if set, is called with the length of a shard's queue after each addition. It must
	// not block.
	OnQueued func(int)
	// Routes returns the ids of the server's routes to other cluster nodes. If there are any,
	// new topics are checked for missed statuses, and so are all topics when a route is added.
	// Default: no routes.
	Routes func() []uint64
	// Await, if set, blocks until the node's access data is up to date. If it returns an error,
	// the statuses are not delivered and are later recovered as a gap.
	Await func(context.Context) error
	// MayLackDeletions reports whether the replay cache may have a deleted conversation's statuses, and so
	// must not be used. It must not block. Default: never.
	MayLackDeletions func() bool
	// OnDelivered, if set, is called with the number of receivers that accepted a message: once
	// for all live receivers of its topic, and separately for each receiver that is catching
	// up. It must return quickly and must not call the Fanout.
	OnDelivered func(m *Message, receivers int)
	// Logger receives warnings and errors. Default: discard.
	Logger *slog.Logger
}

// DefaultOptions returns the default options.
func DefaultOptions() Options {
	return Options{
		Shards:           runtime.GOMAXPROCS(0),
		ShardQueue:       8192,
		MaxWaiting:       1024,
		MaxHeld:          256,
		MaxHeldBytes:     256 << 10,
		RepairTimeout:    2 * time.Second,
		ReplayTimeout:    30 * time.Second,
		RepairAttempts:   5,
		Patience:         15 * time.Second,
		RetryWait:        100 * time.Millisecond,
		CheckEvery:       30 * time.Second,
		MaxKept:          10_000,
		Routes:           func() []uint64 { return nil },
		MayLackDeletions: func() bool { return false },
		TailBytes:        32 << 20,
		MaxTail:          1024,
		MaxTailBytes:     256 << 10,
		Logger:           slog.New(slog.DiscardHandler),
	}
}

// withDefaults replaces non-positive fields with their defaults.
func (o Options) withDefaults() Options {
	filled := options.FillNonPositive(o, DefaultOptions())
	filled.TailBytes = cmp.Or(o.TailBytes, filled.TailBytes) // negative disables the replay cache
	return filled
}

// topicOptions returns the options that apply to each topic.
func (o Options) topicOptions() topic.Options {
	return topic.Options{
		MaxWaiting: o.MaxWaiting, MaxHeld: o.MaxHeld, MaxHeldBytes: o.MaxHeldBytes,
		RepairTimeout: o.RepairTimeout, ReplayTimeout: o.ReplayTimeout,
		RepairAttempts: o.RepairAttempts, RetryWindow: o.Patience, RetryWait: o.RetryWait,
		OnDelivered: o.OnDelivered, Logger: o.Logger,
	}
}

// Stats holds a Fanout's current state and its counters since it was created.
type Stats struct {
	Topics     int // current upstream subscriptions of topics
	Kept       int // idle topics, which have no receiver
	Upstream   int // all subscriptions of the connection, including non-topic ones
	Limit      int // maximum for Upstream; 0 means unlimited
	CatchingUp int // subscriptions that are currently replaying missed statuses

	Delivered uint64 // messages accepted by a receiver
	Doubles   uint64 // duplicate statuses dropped
	Mended    uint64 // statuses fetched to fill a gap
	Replayed  uint64 // statuses read from the stream for one subscription
	Failed    uint64 // gap recoveries and replays that failed permanently

	Tail     replaycache.Stats // size of the replay cache
	Hits     uint64            // resumed subscriptions served from the replay cache
	Misses   uint64            // resumed subscriptions that had to read the stream
	Recalled uint64            // statuses served from the replay cache
}

// Fanout delivers messages to the receivers of one process. It is safe for concurrent use.
type Fanout struct {
	opts     Options
	nc       *nats.Conn
	set      *upstreamSet
	rejected chan struct{} // signaled when the server has rejected a subscription
}

// New creates a Fanout without starting it. nc must have an inproc.Tap.
func New(nc *nats.Conn, reader StreamReader, opts Options) *Fanout {
	opts = opts.withDefaults()
	return &Fanout{opts: opts, nc: nc, set: newUpstreamSet(nc, reader, opts), rejected: make(chan struct{}, 1)}
}

// Start starts delivery and the background checks.
func (f *Fanout) Start(ctx context.Context) error {
	if !inproc.Tapped(f.nc) {
		return errors.New("start the fan-out: the connection has no inproc.Tap")
	}
	f.set.start()
	if err := f.startChecks(); err != nil {
		return fmt.Errorf("start the fan-out: %w", errors.Join(err, f.Stop(ctx)))
	}
	return nil
}

// Stop ends every topic and waits for all goroutines to exit. It may be called twice, or
// without Start.
func (f *Fanout) Stop(ctx context.Context) error { return f.set.stop(ctx) }

// Subscribe delivers new messages on subject to r until the subscription ends. It returns once
// the server has registered the subscription. In a queue group, each message goes to one
// member.
//
// It fails if the stream cannot be read, because gaps could then not be detected. It returns
// ErrUpstreamLimit if the server would reject the subscription, and ErrTooManyGroups if the
// user has created too many queue groups.
func (f *Fanout) Subscribe(ctx context.Context, subject, queue, sid string, r Receiver) (*Subscription, error) {
	s := topic.NewSubscription(subject, queue, sid, r)
	for {
		t, err := f.set.join(ctx, subject, queue, topic.UserOf(r), false)
		if err != nil {
			return nil, err
		}
		if t.Add(s) {
			return s, nil
		}
		t.Leave()
	}
}

// SubscribeAfter is like Subscribe without a queue group, but resumes from pos: r first
// receives the stored statuses after pos, in order, and then live ones, without gaps or
// duplicates.
//
// It returns once the server has registered the subscription. The replay continues in the
// background, and waits for r before each batch if r is a Pacer. If retention has removed
// statuses after pos, the next message carries status.HeaderTruncated. A replay that fails
// permanently ends the subscription.
func (f *Fanout) SubscribeAfter(ctx context.Context, subject, sid string, r Receiver, pos streampos.Position) (*Subscription, error) {
	return f.SubscribeRewound(ctx, subject, sid, r, &pos, recovery.Rewind{})
}

// SubscribeRewound is like SubscribeAfter, but r first receives the statuses before from that rewind
// selects. They are searched for in the background. If from is nil, it is the present.
//
// Began returns the position without the rewind, and so may Place until r has received a status.
func (f *Fanout) SubscribeRewound(ctx context.Context, subject, sid string, r Receiver, from *streampos.Position, rewind recovery.Rewind) (*Subscription, error) {
	return f.subscribeFrom(ctx, subject, sid, r, from, topic.Start{Rewind: rewind, Resumes: from != nil})
}

// SubscribeAt is like SubscribeAfter, for a receiver that has no statuses from before pos. It is not told
// of an earlier deletion.
func (f *Fanout) SubscribeAt(ctx context.Context, subject, sid string, r Receiver, pos streampos.Position) (*Subscription, error) {
	return f.subscribeFrom(ctx, subject, sid, r, &pos, topic.Start{})
}

func (f *Fanout) subscribeFrom(ctx context.Context, subject, sid string, r Receiver, from *streampos.Position, start topic.Start) (*Subscription, error) {
	s := topic.NewSubscription(subject, "", sid, r)
	for {
		t, err := f.set.join(ctx, subject, "", topic.UserOf(r), from != nil)
		if err != nil {
			return nil, err
		}
		var pos streampos.Position
		if from != nil {
			pos = *from
		} else {
			pos, _ = t.Position() // AddAfter rejects a topic that has none
		}
		added, catchUp, err := t.AddAfter(s, pos, start)
		switch {
		case !added:
			t.Leave()
			if err != nil {
				return nil, err
			}
		case catchUp != nil && !f.set.tasks.Go(catchUp):
			s.Unsubscribe()
			return nil, ErrStopped
		default:
			return s, nil
		}
	}
}

// Unsubscribe ends the subscription. Only a delivery that is already in progress may still
// reach its receiver. It may be called twice.
func (f *Fanout) Unsubscribe(s *Subscription) { s.Unsubscribe() }

// Place returns the position up to which s has received every status since its start position.
// s may have received slightly more. ok is false for a queue group, a subject that spans
// conversations, and presence, which is not stored.
//
// It does not block and may be called with any lock held. The subscriptions of a topic share
// the returned value.
func (f *Fanout) Place(s *Subscription) (p streampos.Position, ok bool) { return s.Place() }

// Began returns the position at which s started.
func (f *Fanout) Began(s *Subscription) (p streampos.Position, ok bool) { return s.Began() }

// Flush waits until the server has registered all earlier subscriptions.
func (f *Fanout) Flush(ctx context.Context) error {
	return f.nc.FlushWithContext(ctx)
}

// Settle waits until s has received everything that the stream had republished on its subject
// before the call, including messages buffered during gap recovery or catch-up.
//
// On the stream leader, this includes every acknowledged status, because nats-server 2.15.2
// queues the republished message before the acknowledgement, in the same queue (stream.go:7486
// and 7517). Between servers, the acknowledgement may take a shorter route.
//
// An error means that the outcome is unknown: ctx ended, ReplayTimeout passed, or the
// connection is down.
func (f *Fanout) Settle(ctx context.Context, s *Subscription) error {
	return s.Settle(ctx)
}

// Restore prepares for the clients that reconnect after a restart. It opens idle topics for the
// subjects, and fills their replay caches with the statuses after the given positions, in one
// pass over the stream and up to the cache limits. Subscriptions that arrive in the meantime
// wait for it. After an error, some topics are not restored.
func (f *Fanout) Restore(ctx context.Context, positions map[string]streampos.Position) error {
	return f.set.restore(ctx, positions)
}

// Newest returns the highest stream sequence that this node has seen. A read that reports a
// lower last sequence was served by a lagging replica.
func (f *Fanout) Newest() uint64 { return f.set.newest.Load() }

// Stats returns the current statistics.
func (f *Fanout) Stats() Stats {
	f.set.mu.Lock()
	upstreams := len(f.set.upstreams)
	idle := f.set.idle.Len()
	f.set.mu.Unlock()
	var cached replaycache.Stats
	if cacheStore := f.set.shared.CacheStore; cacheStore != nil {
		cached = cacheStore.Stats()
	}
	counts := f.set.counters()
	return Stats{
		Topics:     upstreams,
		Kept:       idle,
		Upstream:   f.nc.NumSubscriptions(),
		Limit:      f.set.capacity.max,
		CatchingUp: int(counts.CatchingUp.Load()),
		Delivered:  counts.Delivered.Load(),
		Doubles:    counts.Duplicates.Load(),
		Mended:     counts.Recovered.Load(),
		Replayed:   counts.Replayed.Load(),
		Failed:     counts.Failed.Load(),
		Tail:       cached,
		Hits:       counts.Hits.Load(),
		Misses:     counts.Misses.Load(),
		Recalled:   counts.FromCache.Load(),
	}
}
