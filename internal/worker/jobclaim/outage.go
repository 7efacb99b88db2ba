package jobclaim

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/worker/apiclient"
	"github.com/statuswire/statuswire/status"
)

// This file decides how long the work waits for the server, before it begins and after it has ended.

const (
	// startGrace is how long the server must have been down before work begins without it.
	startGrace = 2 * time.Second
	// At most maxLingering claims of a client go on reporting after Leave, each for lingerTime.
	maxLingering = 1000
	lingerTime   = time.Hour
)

// Outage is what the claims of one client know about the server. They wait out a restart, but a long
// outage does not slow each job down. The zero value is ready for use.
type Outage struct {
	since     atomic.Pointer[time.Time] // nil while the server replies
	lingering atomic.Int32
}

func (o *Outage) note(since time.Time) { o.since.CompareAndSwap(nil, &since) }
func (o *Outage) clear()               { o.since.Store(nil) }

// earlier returns the beginning of the outage if that is before t, and otherwise t.
func (o *Outage) earlier(t time.Time) time.Time {
	if since := o.since.Load(); since != nil && since.Before(t) {
		return *since
	}
	return t
}

// AwaitStart returns when the server has replied to the start, or the work should begin without it. A
// slow server gets more time than a failing one, because its reply may be to skip the work.
func (c *Claim) AwaitStart(ctx context.Context) {
	if c.deps.Parent != nil && !c.deps.Parent.isHeld() {
		return
	}
	begin := time.Now()
	wait := c.deps.Patience / 3
	if c.deps.Outage.since.Load() != nil {
		wait = min(wait, startGrace)
	}
	for {
		select {
		case <-c.failed:
			wait = min(wait, time.Until(c.deps.Outage.earlier(time.Now()).Add(startGrace)))
			continue
		case <-time.After(wait):
			c.deps.Outage.note(begin)
		case <-c.started:
		case <-c.ctx.Done():
		case <-ctx.Done():
		}
		return
	}
}

// AwaitReply is AwaitStart for work that must not begin without the server. If ctx ends first, the
// claim is over.
func (c *Claim) AwaitReply(ctx context.Context) {
	if c.awaitHeld(ctx) != nil {
		c.close(context.Cause(ctx))
	}
}

// Leave calls flush, and then sends request, an end or a release. If the server takes too long, the
// error is apiclient.ErrNoReply, and that goes on in the background.
func (c *Claim) Leave(flush func(context.Context), request status.RunRequest) (status.Run, error) {
	c.leftAt.Store(new(time.Now()))
	c.stopWorking()
	replies := make(chan status.Run, 1)
	go func() {
		flush(c.ctx)
		c.awaitSteps()
		c.stopWatching()
		run, err := c.Do(c.ctx, request)
		if err == nil {
			replies <- run
			err = errClosed
		}
		c.close(err)
	}()
	if !c.awaitClose() {
		c.linger(request.Op)
		return status.Run{}, apiclient.ErrNoReply
	}
	if len(replies) == 0 {
		return status.Run{}, context.Cause(c.ctx)
	}
	return <-replies, nil
}

// awaitSteps lets the steps that are over report first, because a completed run takes no new step.
func (c *Claim) awaitSteps() {
	for key := range c.steps.Range {
		if step := key.(*Claim); step.leftAt.Load() != nil {
			<-step.ctx.Done()
		}
	}
}

// awaitClose reports whether the claim is over in time.
func (c *Claim) awaitClose() bool {
	const checkInterval = 100 * time.Millisecond
	begin := time.Now()
	// An outage may just have ended, and the process may exit next. Long work can afford one more try.
	wait := min(begin.Sub(c.createdAt), 2*c.deps.Client.Retries.MaxWait, c.patience())
	for ; pause.For(c.ctx.Done(), wait); wait = checkInterval {
		sinceStored := time.Since(time.Unix(0, c.storedAt.Load()))
		if min(time.Since(c.deps.Outage.earlier(begin)), sinceStored) >= c.patience() {
			c.deps.Outage.note(begin)
			return false
		}
	}
	return true
}

// patience is how long Leave waits without progress. After a step, the work must go on.
func (c *Claim) patience() time.Duration {
	if c.deps.Parent != nil && c.deps.Outage.since.Load() != nil {
		return 0
	}
	return c.deps.Patience
}

func (c *Claim) linger(op string) {
	limit := lingerTime
	lingering := c.deps.Outage.lingering.Add(1)
	// A late start only to release the run would be in the way of the job's next delivery.
	wouldOnlyRelease := op == runop.Release && !c.isHeld()
	if lingering > maxLingering || wouldOnlyRelease {
		limit = 0
	}
	timer := time.AfterFunc(limit, func() { c.close(errClosed) })
	context.AfterFunc(c.ctx, func() {
		timer.Stop()
		c.deps.Outage.lingering.Add(-1)
	})
}
