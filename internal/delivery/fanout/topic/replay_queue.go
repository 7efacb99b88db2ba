package topic

import (
	"math"
	"time"

	"github.com/statuswire/statuswire/internal/platform/fairqueue"
	"github.com/statuswire/statuswire/status"
)

// What receivers have missed is read over a few connections. A user may come back with all
// subscriptions of all connections at once, thousands, and each may have missed much:
// whoever else comes back must not wait behind them.
const (
	// replaysAtOnce is for how many subscriptions something is read at the same time. It
	// keeps the connections busy: a good part is only asked for, or found in memory.
	maxConcurrentReplays = 32
	// userReplaysAtOnce is for how many of one user's. Then the user rests for as long as it
	// took, at most longestReplayRest: while the stream is read nothing is stored, and where
	// a conversation's statuses are few among many that is all the time of the reading.
	maxConcurrentReplaysPerUser = 1
	maxReplayCooldown           = 20 * time.Millisecond
)

// NewReplays makes the turns of those for whom the stream is read.
func NewReplayQueue() *fairqueue.Queue[status.UserID] {
	return fairqueue.New[status.UserID](fairqueue.Limits{
		Slots: maxConcurrentReplays, SlotsPerUser: maxConcurrentReplaysPerUser,
		Requests: math.MaxInt, RequestsPerUser: math.MaxInt, // subscriptions have bounds elsewhere
	})
}

// turn waits until the next piece may be read for the receiver's user. done is for when
// that was.
func (c *catchUp) acquireReadSlot() (done func(), err error) {
	u, replays := c.pacer.User(), c.topic.shared.ReplayQueue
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
