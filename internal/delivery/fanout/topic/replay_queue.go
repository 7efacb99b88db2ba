package topic

import (
	"math"
	"time"

	"github.com/statuswire/statuswire/internal/platform/fairqueue"
	"github.com/statuswire/statuswire/status"
)

// Missed statuses are read over a few shared connections. One user can resume thousands of
// subscriptions at once, each with a large backlog, and other users must not wait behind them.
const (
	// maxConcurrentReplays limits the subscriptions that read concurrently. It is high enough
	// to keep the connections busy, given that many reads are only queries or are served from
	// memory.
	maxConcurrentReplays = 32
	// maxConcurrentReplaysPerUser is the same limit per user. After each read the user has a
	// cooldown as long as the read, up to maxReplayCooldown. The stream cannot store while it
	// is being read, and for a conversation whose statuses are sparse in the stream that lasts
	// for the whole read.
	maxConcurrentReplaysPerUser = 1
	maxReplayCooldown           = 20 * time.Millisecond
)

// NewReplayQueue returns the fair queue for replay reads.
func NewReplayQueue() *fairqueue.Queue[status.UserID] {
	return fairqueue.New[status.UserID](fairqueue.Limits{
		Slots: maxConcurrentReplays, SlotsPerUser: maxConcurrentReplaysPerUser,
		Requests: math.MaxInt, RequestsPerUser: math.MaxInt, // subscriptions are limited elsewhere
	})
}

// acquireReadSlot waits until the receiver's user may read the next page. The caller must call
// done after the read.
func (c *catchUp) acquireReadSlot() (done func(), err error) {
	u := c.pacer.User()
	replays := c.topic.shared.ReplayQueue
	replays.Enter(u)
	if err := replays.Acquire(c.ctx, u, nil); err != nil {
		replays.Leave(u)
		return nil, err
	}
	start := time.Now()
	return func() {
		replays.Release(u, min(time.Since(start), maxReplayCooldown))
		replays.Leave(u)
	}, nil
}
