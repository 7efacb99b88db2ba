package broadcaster

import (
	"context"
	"sync/atomic"
	"time"
)

// reporter sends in the background what the work does not wait for, such as progress.
type reporter struct {
	ctx      context.Context // of send
	abort    context.CancelFunc
	send     func(context.Context) // sends all that is pending; calls do not overlap
	interval time.Duration         // between calls, except for a flush

	turn      chan struct{} // held during send
	scheduled atomic.Bool
	lastSent  atomic.Pointer[time.Time]
}

func newReporter(ctx context.Context, interval time.Duration, send func(context.Context)) *reporter {
	r := &reporter{send: send, interval: interval, turn: make(chan struct{}, 1)}
	r.ctx, r.abort = context.WithCancel(ctx)
	return r
}

// changed schedules a call of send.
func (r *reporter) changed() {
	if r.ctx.Err() != nil || r.scheduled.Swap(true) {
		return
	}
	var delay time.Duration
	if last := r.lastSent.Load(); last != nil {
		delay = r.interval - time.Since(*last)
	}
	time.AfterFunc(delay, r.sendNow)
}

func (r *reporter) sendNow() {
	r.turn <- struct{}{}
	defer func() { <-r.turn }()
	if r.ctx.Err() == nil && r.scheduled.Load() {
		r.lastSent.Store(new(time.Now()))
		r.scheduled.Store(false)
		r.send(r.ctx)
	}
}

func (r *reporter) isIdle() bool { return !r.scheduled.Load() && len(r.turn) == 0 }

// flush returns when the changes so far are sent, or ctx ends.
func (r *reporter) flush(ctx context.Context) {
	sent := make(chan struct{})
	go func() {
		defer close(sent)
		r.sendNow()
	}()
	select {
	case <-sent:
	case <-ctx.Done():
	}
}

// close gives up what is pending. send is not running or called afterwards.
func (r *reporter) close() {
	r.abort()
	r.sendNow() // only waits for its turn
}

// flushReports waits for the progress and the log so far. They may take only half of the caller's
// time, and their failure is no error.
func (r *Run) flushReports(ctx context.Context) {
	if r.progress.isIdle() && r.log.isIdle() {
		return
	}
	ctx, cancel := r.halfOfTime(ctx)
	defer cancel()
	r.progress.flush(ctx)
	r.log.flush(ctx)
}

// finishReports is the last flushReports.
func (r *Run) finishReports(ctx context.Context) {
	r.flushReports(ctx)
	r.progress.close()
	r.log.close()
	ctx, cancel := r.halfOfTime(ctx)
	defer cancel()
	r.log.finish(ctx)
}

// halfOfTime returns the context for a request that must leave time for a more important one.
func (r *Run) halfOfTime(ctx context.Context) (context.Context, context.CancelFunc) {
	left := r.p.opts.Timeout
	if deadline, ok := ctx.Deadline(); ok {
		left = min(left, time.Until(deadline))
	}
	return context.WithTimeout(ctx, left/2)
}
