package edge

import (
	"context"
	"errors"
	"math"
	"time"

	"github.com/statuswire/statuswire/internal/platform/fairqueue"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/status"
)

// lanes is how many batches are read and sent at the same time.
const maxConcurrentBatches = 2

// longestRest bounds the rest after a batch, or an answer.
const maxCooldown = 20 * time.Millisecond

// replays are the histories that are being read, or wait for that. Each reads batch by
// batch, for which its user takes turns again.
type replayScheduler struct {
	waitTimeout   time.Duration // of those that wait
	readSlots     *fairqueue.Queue[status.UserID]
	batchSlots    *fairqueue.Queue[status.UserID]
	byteAllowance *limit.Allowance[status.UserID]
}

func newReplayScheduler(o HistoryOptions, bytes *limit.Allowance[status.UserID]) *replayScheduler {
	return &replayScheduler{
		waitTimeout:   o.WaitTimeout,
		readSlots:     fairqueue.New[status.UserID](fairqueue.Limits{Slots: o.AtOnce, SlotsPerUser: o.AtOnce, Requests: o.AtOnce + o.Waiting, RequestsPerUser: o.PerUser}),
		batchSlots:    fairqueue.New[status.UserID](fairqueue.Limits{Slots: maxConcurrentBatches, SlotsPerUser: maxConcurrentBatches, Requests: math.MaxInt, RequestsPerUser: math.MaxInt}),
		byteAllowance: bytes,
	}
}

// enter counts a request in, or says why it is one too many.
func (r *replayScheduler) admit(u status.UserID) *status.Error {
	switch r.readSlots.Enter(u) {
	case fairqueue.UserLimitReached:
		return status.ErrTooManyReplays.Withf("you have %d history requests in progress, which is the limit: wait for one to finish", r.readSlots.Limits().RequestsPerUser)
	case fairqueue.TotalLimitReached:
		return errHistoryOverloaded()
	}
	r.batchSlots.Enter(u)
	return nil
}

func errHistoryOverloaded() *status.Error {
	return status.ErrOverloaded.Withf("too many history requests are in progress: try again")
}

// begin waits for a place to read. Give it back with end.
func (r *replayScheduler) acquireSlot(ctx context.Context, u status.UserID, stopping <-chan struct{}) error {
	waitCtx, cancel := context.WithTimeout(ctx, r.waitTimeout)
	defer cancel()
	err := r.readSlots.Acquire(waitCtx, u, stopping)
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return ctx.Err()
	case errors.Is(err, fairqueue.ErrAborted):
		return status.ErrUnavailable.Withf("the edge is stopping: try again")
	}
	return errHistoryOverloaded()
}

func (r *replayScheduler) releaseSlot(u status.UserID) { r.readSlots.Release(u, 0) }

// leave counts out what entered.
func (r *replayScheduler) finish(u status.UserID) {
	r.batchSlots.Leave(u)
	r.readSlots.Leave(u)
}

// turn does one batch when it is the user's turn. When there is more to come, the lane
// then rests for as long as the batch took, so that however many histories are read,
// half of the lanes' time is left to what is live. A user who has had more bytes than
// its allowance rests, and others have the lane meanwhile.
func (r *replayScheduler) runBatch(ctx context.Context, u status.UserID, batch func() (bytes int, more bool, err error)) error {
	if err := r.batchSlots.Acquire(ctx, u, nil); err != nil {
		return err
	}
	var cooldown time.Duration
	defer func() { r.batchSlots.Release(u, cooldown) }()
	start := time.Now()
	bytes, more, err := batch()
	elapsed := time.Since(start)
	if err == nil && more {
		pause.For(ctx.Done(), min(elapsed, maxCooldown))
	}
	cooldown = r.byteAllowance.Spend(time.Now(), u, bytes)
	return err
}
