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
	"github.com/statuswire/statuswire/internal/delivery/replaycache"
	"github.com/statuswire/statuswire/internal/platform/options"
	"github.com/statuswire/statuswire/internal/protocol/inproc"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
)

// Options are the fan-out's settings. The zero value of a field means its default.
type Options struct {
	// Shards is the number of goroutines that deliver; a topic always belongs
	// to the same one. Default: one for each processor.
	Shards int
	// ShardQueue is how many messages may wait for a shard. What exceeds it is
	// dropped and then found as a hole. Default 8192.
	ShardQueue int
	// MaxWaiting is how many messages of one topic may wait while a hole is
	// mended; further ones are found as a hole in their turn. Default 1024.
	MaxWaiting int
	// MaxHeld and MaxHeldBytes (of payload) bound what one subscription that
	// catches up holds back. What exceeds them is thrown away and read from the
	// stream in its turn. Default 256 messages and 256 KiB.
	MaxHeld      int
	MaxHeldBytes int
	// RepairTimeout bounds one attempt at mending. Default 2 s.
	RepairTimeout time.Duration
	// ReplayTimeout bounds one attempt at reading on for a subscription that
	// catches up, from when it is its turn. Default 30 s.
	ReplayTimeout time.Duration
	// RepairAttempts is how often at least a hole or a replay is tried before the
	// subscriptions that it is for are ended with an error, and the beginning of a topic
	// before nobody can subscribe to it. Default 5.
	RepairAttempts int
	// Patience is for how long at least: a stream that has lost its leader has another
	// one by then. Default 15 s.
	Patience time.Duration
	// RetryWait is the pause after the first attempt that failed; it grows with each.
	// A check that failed is made again after ten times that. Default 100 ms.
	RetryWait time.Duration
	// CheckEvery is how often each topic asks the stream whether something was
	// stored that did not come. It does so at once after a leader change, when the
	// connection was away, and when messages were dropped. Default 30 s.
	CheckEvery time.Duration
	// Keep is how long a topic of one conversation is kept when its last receiver has
	// left, for those who come back. Default: not at all.
	Keep time.Duration
	// MaxKept is how many topics are kept so; who left first goes first, when a topic
	// is wanted for which the server has no room as well. Default 10,000.
	MaxKept int
	// TailBytes is the memory for the newest statuses of all topics together, from
	// which those are served who come back; MaxTail and MaxTailBytes bound those of
	// one topic. When it is full, topics that are kept go first, then the oldest
	// statuses. Default 32 MiB, a negative one for nothing at all; 1024 statuses and
	// 256 KiB of a topic.
	TailBytes    int
	MaxTail      int
	MaxTailBytes int
	// MaxSubscriptions is how many subscriptions the server allows the connection. What
	// would come near to it is refused with ErrFull. Default: no bound.
	MaxSubscriptions int
	// Interest returns what the server has for the connection that has the client id
	// there. It is asked when the server has refused a subscription, to find out which.
	// Default: nobody can say, and such a topic is found to get nothing by its checks.
	Interest func(clientID uint64) ([]Interest, error)
	// OnSequence is called with the highest sequence of each batch before it is delivered. It
	// must not block. Default: nothing.
	OnSequence func(uint64)
	// Routes are the ids of the server's connections to others of its cluster. Who has just
	// begun to follow a subject, and everybody after a new one, may have missed what came by
	// these, and asks the stream. Default: the server is alone.
	Routes func() []uint64
	// Await returns when it is known who may have what is to be handed over; with an error
	// it is left out, to be found as a hole. Default: that is always known.
	Await func(context.Context) error
	// OnDelivered hears how many receivers have taken a message: all who follow
	// its topic at once, those who catch up one by one. It must be quick, and not
	// call back. Default: nobody hears.
	OnDelivered func(m *Message, receivers int)
	// Logger takes what an operator should know. Default: discard.
	Logger *slog.Logger
}

// DefaultOptions returns the defaults that the fields name.
func DefaultOptions() Options {
	return Options{
		Shards:         runtime.GOMAXPROCS(0),
		ShardQueue:     8192,
		MaxWaiting:     1024,
		MaxHeld:        256,
		MaxHeldBytes:   256 << 10,
		RepairTimeout:  2 * time.Second,
		ReplayTimeout:  30 * time.Second,
		RepairAttempts: 5,
		Patience:       15 * time.Second,
		RetryWait:      100 * time.Millisecond,
		CheckEvery:     30 * time.Second,
		MaxKept:        10_000,
		Routes:         func() []uint64 { return nil },
		TailBytes:      32 << 20,
		MaxTail:        1024,
		MaxTailBytes:   256 << 10,
		Logger:         slog.New(slog.DiscardHandler),
	}
}

// withDefaults fills the fields that are not positive.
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

// Stats counts what the fan-out did since it was made.
type Stats struct {
	Topics     int // subjects with an upstream subscription now
	Kept       int // of these, without a receiver
	Upstream   int // subscriptions that the connection has now, those of no topic included
	Limit      int // how many it may have; 0: no bound
	CatchingUp int // subscriptions now whose receivers are still handed what they missed

	Delivered uint64 // messages that a receiver has taken
	Doubles   uint64 // statuses dropped because they came before
	Mended    uint64 // statuses fetched to mend a hole
	Replayed  uint64 // statuses read from the stream for one subscription
	Failed    uint64 // holes and replays that were given up

	Tail     replaycache.Stats // what is remembered of all topics
	Hits     uint64            // subscriptions that were served from memory
	Misses   uint64            // and those for which the stream had to be read
	Recalled uint64            // statuses handed over from memory
}

// Fanout is the fan-out of one process. Safe for concurrent use.
type Fanout struct {
	opts     Options
	nc       *nats.Conn
	set      *upstreamSet
	rejected chan struct{} // signalled when the server has refused a subscription
}

// New makes a fan-out on the connection nc, which must have an inproc.Tap. It starts nothing.
func New(nc *nats.Conn, reader StreamReader, opts Options) *Fanout {
	opts = opts.withDefaults()
	return &Fanout{opts: opts, nc: nc, set: newUpstreamSet(nc, reader, opts), rejected: make(chan struct{}, 1)}
}

// Start begins to deliver.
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

// Stop ends every topic and returns when all goroutines have ended. Stopping
// twice, or without Start, is fine.
func (f *Fanout) Stop(ctx context.Context) error { return f.set.stop(ctx) }

// Subscribe delivers the messages on subject to r, from now on, until the
// subscription is ended. It returns when the server has the interest. It is an error
// when the stream cannot be read, for then nobody would know what is missing, and
// ErrFull when the server would refuse. In a queue group each message goes to one member;
// ErrGroups when a user has begun too many.
func (f *Fanout) Subscribe(ctx context.Context, subject, queue, sid string, r Receiver) (*Subscription, error) {
	s := topic.NewSubscription(subject, queue, sid, r)
	for {
		t, err := f.set.join(ctx, subject, queue, topic.UserOf(r))
		if err != nil {
			return nil, err
		}
		if t.Add(s) {
			return s, nil
		}
		t.Leave()
	}
}

// SubscribeAfter is Subscribe, in no queue group, for one who was here before:
// first it gets what the stream has on subject after place, in order, then what is
// live, without a gap and nothing that place names. It returns when the server has
// the interest; the replay runs on by itself, and waits for r before
// each part of it if r is a Pacer. If retention has dropped something after place,
// the next message that r gets says so, status.HeaderTruncated. A replay that
// fails for good ends the subscription.
func (f *Fanout) SubscribeAfter(ctx context.Context, subject, sid string, r Receiver, pos streampos.Position) (*Subscription, error) {
	s := topic.NewSubscription(subject, "", sid, r)
	for {
		t, err := f.set.join(ctx, subject, "", topic.UserOf(r))
		if err != nil {
			return nil, err
		}
		added, catchUp, err := t.AddAfter(s, pos)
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

// Unsubscribe ends the subscription: no message is handed to its receiver
// after the one that may be on its way. Unsubscribing twice is fine.
func (f *Fanout) Unsubscribe(s *Subscription) { s.Unsubscribe() }

// Place says how far s has been handed everything: of what was stored since it
// began, or after the place that it began with, it has had what the place names,
// and it may have had a little more. ok is false in a queue group, for a subject of
// more than one conversation, and for presence, which is not stored. It waits for
// nothing and may be called with any lock held; places of one topic are shared by
// its subscriptions.
func (f *Fanout) Place(s *Subscription) (p streampos.Position, ok bool) { return s.Place() }

// Began is the place of s before it was handed anything.
func (f *Fanout) Began(s *Subscription) (p streampos.Position, ok bool) { return s.Began() }

// Flush returns when the server has the interest of every earlier Subscribe.
func (f *Fanout) Flush(ctx context.Context) error {
	return f.nc.FlushWithContext(ctx)
}

// Settle returns when s has been handed all that the stream had republished on
// its subject before the call: also what a hole makes wait, and what is held for a
// subscription that catches up. What a publisher has been acknowledged was
// republished before: nats-server 2.15.2 queues the message in front of the
// acknowledgement, in one queue (stream.go:7486 and 7517). That holds on the server
// which leads the stream; between servers the acknowledgement may come by a shorter
// way. An error means that it is not known: ctx ended, or ReplayTimeout has passed,
// or the connection is away.
func (f *Fanout) Settle(ctx context.Context, s *Subscription) error {
	return s.Settle(ctx)
}

// Restore opens the topics of the subjects as if their last receivers had just left, who
// were at the places: after a restart those come back all at once. What they have missed
// is read once for all of them, in the order of the stream, as far as it is not more than
// is remembered. Who comes meanwhile waits for it. With an error some are not restored.
func (f *Fanout) Restore(ctx context.Context, positions map[string]streampos.Position) error {
	return f.set.restore(ctx, positions)
}

// Newest is the highest sequence of the stream of which this node has heard. Whoever reads
// less from the stream has asked a replica that lags behind.
func (f *Fanout) Newest() uint64 { return f.set.newest.Load() }

// Stats returns the counts of now.
func (f *Fanout) Stats() Stats {
	f.set.mu.Lock()
	upstreams, idle := len(f.set.upstreams), f.set.idle.Len()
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
