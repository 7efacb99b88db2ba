package topic

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/recovery"
	"github.com/statuswire/statuswire/internal/delivery/replaycache"
	"github.com/statuswire/statuswire/internal/platform/fairqueue"
	"github.com/statuswire/statuswire/internal/store/cutoff"
	"github.com/statuswire/statuswire/status"
)

// ErrNotResumable is returned by AddAfter for a subject that spans conversations.
var ErrNotResumable = errors.New("only a subject within one conversation can resume from a position")

// Upstream is the source of one topic's messages.
type Upstream interface {
	// Leave releases the reference held by one subscription.
	Leave()
	// CheckSoon schedules a check of the stream for lost statuses.
	CheckSoon()
	// InterruptedAfter reports whether statuses after seq may have been lost for so long that
	// retention has removed them. The next check resets it.
	InterruptedAfter() (seq uint64, wasInterrupted bool)
	// MayCache returns false while statuses of the topic are being deleted.
	MayCache() bool
	// Barrier waits until every message that the stream had republished before the call has
	// been delivered. An error means that the outcome is unknown.
	Barrier(ctx context.Context) error
}

// Shared holds the dependencies common to all topics of a fan-out. Its fields must be set
// before the first topic is created, and must not change.
type Shared struct {
	Options
	Context    context.Context // canceled when the fan-out stops
	Reader     recovery.StreamReader
	CacheStore *replaycache.Store // nil disables the replay cache
	Counters   Counters
	Cutoffs    cutoff.Lookup // may be nil
	Deletions  Deletions     // may be nil
	Pauses     bool          // live statuses can wait for the access data
	// ReplayQueue schedules stream reads fairly among users.
	ReplayQueue *fairqueue.Queue[status.UserID]
	// Go runs do in a new goroutine. It returns false if the fan-out has stopped.
	Go func(do func()) bool
	// State returns the stream state, at most a second old. It returns false if the replay
	// cache must not be used.
	State func() (recovery.StreamState, bool)
	// TrimCache evicts statuses until CacheStore is within its limit.
	TrimCache func()
}

// Options holds the settings that apply to each topic. They are documented in fanout.Options,
// where RetryWindow is called Patience.
type Options struct {
	MaxWaiting     int
	MaxHeld        int
	MaxHeldBytes   int
	RepairTimeout  time.Duration
	ReplayTimeout  time.Duration
	RepairAttempts int
	RetryWindow    time.Duration
	RetryWait      time.Duration
	OnDelivered    func(m *Message, receivers int) // may be nil
	Logger         *slog.Logger
}

// Counters holds the statistics of all topics.
type Counters struct {
	Delivered  atomic.Uint64 // messages accepted by a receiver
	Duplicates atomic.Uint64 // duplicate statuses dropped
	Recovered  atomic.Uint64 // statuses fetched to fill a gap
	Replayed   atomic.Uint64 // statuses read from the stream for one subscription
	Failed     atomic.Uint64 // gap recoveries and replays that failed permanently

	Hits      atomic.Uint64 // resumed subscriptions served from the replay cache
	Misses    atomic.Uint64 // resumed subscriptions that had to read the stream
	FromCache atomic.Uint64 // statuses served from the replay cache

	CatchingUp atomic.Int64 // subscriptions that are currently replaying missed statuses
}

// CountDelivered counts the delivery of m to the given number of receivers, minus those that
// declined it.
func (s *Shared) CountDelivered(m *Message, receivers int) {
	receivers -= m.declined
	s.Counters.Delivered.Add(uint64(receivers))
	if s.OnDelivered != nil {
		s.OnDelivered(m, receivers)
	}
}
