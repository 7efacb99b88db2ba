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
	"github.com/statuswire/statuswire/status"
)

// ErrNoPlace is returned by AddAfter for a subject of more than one conversation.
var ErrNotResumable = errors.New("only a subject within one conversation can resume from a position")

// Upstream is where the messages of one topic come from.
type Upstream interface {
	// Leave counts one subscription out.
	Leave()
	// CheckSoon has the stream asked as soon as possible whether it has something that
	// did not come.
	CheckSoon()
	// MayRemember is false while something of the topic is being deleted.
	MayCache() bool
	// Barrier returns when all that had come from the stream before the call was handed
	// over. An error means that it is not known.
	Barrier(ctx context.Context) error
}

// Shared is what the topics of one fan-out have in common. It is complete before the
// first one is made, and does not change.
type Shared struct {
	Options
	Context    context.Context // ends with the fan-out
	Reader     recovery.StreamReader
	CacheStore *replaycache.Store // nil: nothing is remembered
	Counters   Counters
	// Replays are the users for whom the stream is read.
	ReplayQueue *fairqueue.Queue[status.UserID]
	// Begin runs do beside, unless the fan-out has stopped: then it is false.
	Go func(do func()) bool
	// State is the stream's of a second ago at most; false: what is remembered is not to
	// be relied on.
	State func() (recovery.StreamState, bool)
	// MakeRoom has Tails fit into their memory again.
	TrimCache func()
}

// Options are settings of the fan-out; it says what they mean.
type Options struct {
	MaxWaiting     int
	MaxHeld        int
	MaxHeldBytes   int
	RepairTimeout  time.Duration
	ReplayTimeout  time.Duration
	RepairAttempts int
	RetryWindow    time.Duration
	RetryWait      time.Duration
	OnDelivered    func(m *Message, receivers int) // nil: nobody hears
	Logger         *slog.Logger
}

// Counts is what topics did so far.
type Counters struct {
	Delivered  atomic.Uint64 // messages that a receiver has taken
	Duplicates atomic.Uint64 // statuses dropped because they came before
	Recovered  atomic.Uint64 // statuses fetched to mend a hole
	Replayed   atomic.Uint64 // statuses read from the stream for one subscription
	Failed     atomic.Uint64 // holes and replays that were given up

	Hits      atomic.Uint64 // subscriptions that were served from memory
	Misses    atomic.Uint64 // and those for which the stream had to be read
	FromCache atomic.Uint64 // statuses handed over from memory

	CatchingUp atomic.Int64 // subscriptions now whose receivers are still handed what they missed
}

// CountDelivered notes that m went to the receivers, but for those who declined.
func (s *Shared) CountDelivered(m *Message, receivers int) {
	receivers -= m.declined
	s.Counters.Delivered.Add(uint64(receivers))
	if s.OnDelivered != nil {
		s.OnDelivered(m, receivers)
	}
}
