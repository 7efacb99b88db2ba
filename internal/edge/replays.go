package edge

import (
	"context"
	"errors"
	"math"
	"time"

	"github.com/statuswire/statuswire/internal/platform/fairqueue"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/status"
)

// maxConcurrentBatches is the number of batches that may be read and sent concurrently.
const maxConcurrentBatches = 2

// maxCooldown caps the pause after a batch or a reply that is based on the time it took.
const maxCooldown = 20 * time.Millisecond

// replayScheduler schedules history requests fairly among users. A request first waits for a
// read slot, and then queues again for each batch.
type replayScheduler struct {
	waitTimeout   time.Duration // for a read slot
	readSlots     *fairqueue.Queue[status.UserID]
	batchSlots    *fairqueue.Queue[status.UserID]
	byteAllowance *limit.Allowance[status.UserID]
}

func newReplayScheduler(o HistoryOptions, bytes *limit.Allowance[status.UserID]) *replayScheduler {
	return &replayScheduler{
		waitTimeout:   o.WaitTimeout,
		readSlots:     fairqueue.NewWithCrowds(fairqueue.Limits{Slots: o.AtOnce, SlotsPerUser: o.AtOnce, Requests: o.AtOnce + o.Waiting, RequestsPerUser: o.PerUser}, credential.IsLink),
		batchSlots:    fairqueue.New[status.UserID](fairqueue.Limits{Slots: maxConcurrentBatches, SlotsPerUser: maxConcurrentBatches, Requests: math.MaxInt, RequestsPerUser: math.MaxInt}),
		byteAllowance: bytes,
	}
}

// admit registers a request, or returns an error if a limit has been reached.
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

// acquireSlot waits for a read slot, which must be returned with releaseSlot.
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

// finish unregisters an admitted request.
func (r *replayScheduler) finish(u status.UserID) {
	r.batchSlots.Leave(u)
	r.readSlots.Leave(u)
}

// runBatch waits for a batch slot and calls batch. If more batches follow, it holds the slot
// idle for as long as the batch took, so that history requests leave half of the time to live
// delivery. A user who exceeds the byte allowance gets a cooldown, during which the slot serves
// other users.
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
	cooldown = r.byteAllowance.Spend(time.Now(), u, streampos.ChargedBytes(u, bytes))
	return err
}
