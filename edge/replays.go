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
const lanes = 2

// longestRest bounds the rest after a batch, or an answer.
const longestRest = 20 * time.Millisecond

// replays are the histories that are being read, or wait for that. Each reads batch by
// batch, for which its user takes turns again.
type replays struct {
	patience time.Duration // of those that wait
	reading  *fairqueue.Queue[status.UserID]
	batches  *fairqueue.Queue[status.UserID]
	bytes    *limit.Allowance[status.UserID]
}

func newReplays(o HistoryOptions, bytes *limit.Allowance[status.UserID]) *replays {
	return &replays{
		patience: o.WaitTimeout,
		reading:  fairqueue.New[status.UserID](fairqueue.Limits{Slots: o.AtOnce, SlotsPerUser: o.AtOnce, Requests: o.AtOnce + o.Waiting, RequestsPerUser: o.PerUser}),
		batches:  fairqueue.New[status.UserID](fairqueue.Limits{Slots: lanes, SlotsPerUser: lanes, Requests: math.MaxInt, RequestsPerUser: math.MaxInt}),
		bytes:    bytes,
	}
}

// enter counts a request in, or says why it is one too many.
func (r *replays) enter(u status.UserID) *status.Error {
	switch r.reading.Enter(u) {
	case fairqueue.UserLimitReached:
		return status.ErrTooManyReplays.Withf("you have %d history requests in progress, which is the limit: wait for one to finish", r.reading.Limits().RequestsPerUser)
	case fairqueue.TotalLimitReached:
		return errNoPlace()
	}
	r.batches.Enter(u)
	return nil
}

func errNoPlace() *status.Error {
	return status.ErrOverloaded.Withf("too many history requests are in progress: try again")
}

// begin waits for a place to read. Give it back with end.
func (r *replays) begin(ctx context.Context, u status.UserID, stopping <-chan struct{}) error {
	waiting, cancel := context.WithTimeout(ctx, r.patience)
	defer cancel()
	err := r.reading.Acquire(waiting, u, stopping)
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return ctx.Err()
	case errors.Is(err, fairqueue.ErrAborted):
		return status.ErrUnavailable.Withf("the edge is stopping: try again")
	}
	return errNoPlace()
}

func (r *replays) end(u status.UserID) { r.reading.Release(u, 0) }

// leave counts out what entered.
func (r *replays) leave(u status.UserID) {
	r.batches.Leave(u)
	r.reading.Leave(u)
}

// turn does one batch when it is the user's turn. When there is more to come, the lane
// then rests for as long as the batch took, so that however many histories are read,
// half of the lanes' time is left to what is live. A user who has had more bytes than
// its allowance rests, and others have the lane meanwhile.
func (r *replays) turn(ctx context.Context, u status.UserID, batch func() (bytes int, more bool, err error)) error {
	if err := r.batches.Acquire(ctx, u, nil); err != nil {
		return err
	}
	var rest time.Duration
	defer func() { r.batches.Release(u, rest) }()
	begun := time.Now()
	bytes, more, err := batch()
	took := time.Since(begun)
	if err == nil && more {
		pause.For(ctx.Done(), min(took, longestRest))
	}
	rest = r.bytes.Spend(time.Now(), u, bytes)
	return err
}
