// Package fence pauses delivery on a cluster node whose access data may be stale. A node that was
// stalled or partitioned has missed revocations, but receives the statuses published meanwhile at
// once. The Guard holds those back until the views (internal/store/kvcache) are reloaded:
//
//	current ──▶ not confirmed, or process stalled ──▶ confirmed again
//	    ▲     Wait blocks, unless the node is isolated        │ Wait blocks
//	    └── connections rechecked ◀── views reloaded ◀────────┘
//
// An isolated node has no statuses newer than its access data, so it keeps delivering. Package
// freshness decides whether that data is confirmed.
package fence

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/statuswire/statuswire/internal/platform/lifecycle"
	"github.com/statuswire/statuswire/internal/platform/pause"
)

const (
	// CheckInterval is how often a Guard checks for stalls and calls Deps.Contact.
	CheckInterval = 250 * time.Millisecond
	// noContactCheckInterval replaces CheckInterval while the access data is not confirmed.
	// Every call to Wait then triggers a check too.
	noContactCheckInterval = 50 * time.Millisecond
	// reloadRetryDelay is the delay after a view fails to load.
	reloadRetryDelay = 100 * time.Millisecond
)

// View is a local cache of access data.
type View interface {
	// MarkStale marks the view as possibly outdated, so that Current blocks until it is
	// reloaded.
	MarkStale()
	// ClearStale undoes MarkStale. It is called when the node is isolated, and so can neither
	// reload the view nor receive newer statuses.
	ClearStale()
	// Current blocks until the view is up to date, or returns an error after a timeout.
	Current(ctx context.Context) error
}

// Deps holds the dependencies of a Guard.
type Deps struct {
	Views []View
	// Contact reports whether the views have every removal of access that has been confirmed. If not,
	// it also reports whether the node has later statuses, or can receive them. It must not block.
	Contact func() (isCurrent, mayHaveNewer bool)
	// RecheckClients returns once no connected client has more access than the views allow.
	// since is the last time at which the views were known to be current.
	RecheckClients func(since time.Time)
	// OnFence is called after a stall, and when the first result of Contact changes.
	// It must not block, and may be nil.
	OnFence func(isCurrent bool)
	Logger  *slog.Logger
}

// Guard tracks whether this node may have missed changes to access data. It is safe for
// concurrent use.
type Guard struct {
	deps      Deps
	start     time.Time
	stalls    *StallDetector
	nextCheck atomic.Int64              // relative to start
	fenced    atomic.Bool               // true while changed is not nil
	stalledAt atomic.Pointer[time.Time] // the start of the first stall after lastCurrent; may be nil

	recoveredAt atomic.Pointer[time.Time] // when stalledAt was last cleared; may be nil

	mu          sync.Mutex // guards the fields below
	isCurrent   bool       // the last result of Contact
	isolated    bool       // disconnected, with no messages in transit
	reloading   bool
	recheckDue  bool          // no call of RecheckClients has begun since the last fencing event
	changed     chan struct{} // closed to wake waiters; nil unless fenced
	lastCurrent time.Time     // when the views were last current; valid while fenced
	generation  uint64        // number of fencing events so far

	tasks lifecycle.Group
}

// Start returns a Guard that runs until Stop is called. The views must already be loaded.
func Start(deps Deps) *Guard {
	g := &Guard{deps: deps, start: time.Now(), stalls: NewStallDetector(0), isCurrent: true}
	g.tasks.Every(noContactCheckInterval, g.check)
	return g
}

// Stop unblocks all waiters and waits for the background goroutines to exit.
func (g *Guard) Stop(context.Context) error {
	g.mu.Lock() // prevents a reload from starting concurrently
	g.tasks.Cancel()
	g.mu.Unlock()
	g.tasks.Stop()
	return nil
}

// Wait blocks until the access data is current enough to deliver the messages received so far.
// It returns immediately, except for a few seconds after a stall or partition. It returns an
// error if ctx is done or Stop is called first.
func (g *Guard) Wait(ctx context.Context) error {
	g.check()
	if !g.fenced.Load() {
		return nil
	}
	_, err := g.WaitGeneration(ctx)
	return err
}

// WaitGeneration is like Wait, but also returns the number of fencing events so far. If the
// number has not changed since a client was authorized, no data read in between is newer than
// the access data behind that decision.
func (g *Guard) WaitGeneration(ctx context.Context) (generation uint64, err error) {
	for {
		g.check()
		g.mu.Lock()
		changed := g.changed
		isolated := g.isolated && !g.reloading
		generation := g.generation
		g.mu.Unlock()
		if changed == nil || isolated {
			return generation, nil
		}
		select {
		case <-changed:
		case <-g.tasks.Done():
			return 0, g.tasks.Context().Err()
		case <-ctx.Done():
			return 0, ctx.Err()
		}
	}
}

// check detects stalls and changes in contact. After a stall or reconnect, messages can arrive
// before the next periodic check, so waiters call it too.
func (g *Guard) check() {
	if int64(time.Since(g.start)) < g.nextCheck.Load() {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	now := time.Since(g.start)
	previous, stalled := g.stalls.Check()
	isCurrent, mayHaveNewer := g.deps.Contact()
	wasCurrent := g.isCurrent
	if stalled || isCurrent != wasCurrent {
		g.fenceLocked(previous, stalled)
		if g.deps.OnFence != nil && g.tasks.Context().Err() == nil {
			g.deps.OnFence(isCurrent)
		}
	}
	g.isCurrent = isCurrent
	if isCurrent {
		g.isolated = false
		g.startReloadLocked()
		g.nextCheck.Store(int64(now + CheckInterval)) // stored last, so a caller that skips the check sees the fence
		return
	}
	g.nextCheck.Store(0)
	wasIsolated := g.isolated
	g.isolated = !mayHaveNewer && g.stalledAt.Load() == nil
	switch {
	case g.isolated && !wasIsolated:
		g.clearStaleLocked()
	case !g.isolated && (wasIsolated || wasCurrent):
		g.deps.Logger.Warn("cannot confirm that the access data is current; pausing logins and delivery")
		g.markStale()
	}
}

func (g *Guard) markStale() {
	for _, v := range g.deps.Views {
		v.MarkStale()
	}
}

// clearStaleLocked lets an isolated node use the data that it has.
func (g *Guard) clearStaleLocked() {
	if !g.reloading { // otherwise abortIfIsolated does this
		for _, v := range g.deps.Views {
			v.ClearStale()
		}
	}
	g.wakeWaitersLocked()
}

var errFenced = errors.New("this node cannot confirm that its access data is current")

// Err returns an error from a fencing event until the clients have been rechecked.
func (g *Guard) Err() error {
	if g.fenced.Load() {
		return errFenced
	}
	return nil
}

// WillRecheck reports whether Deps.RecheckClients will be called before any newer status is delivered.
func (g *Guard) WillRecheck() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return !g.isCurrent || g.recheckDue
}

// StalledAt returns when a stall began, until the node has recovered from it. Otherwise it returns the
// zero time. What the node reads meanwhile may have been sent at any time since then.
func (g *Guard) StalledAt() time.Time {
	g.check()
	if at := g.stalledAt.Load(); at != nil {
		return *at
	}
	return time.Time{}
}

// RecoveredAt returns when the node last recovered from a stall, or the zero time. It changes just
// before StalledAt does, so a caller that reads it afterwards misses no stall.
func (g *Guard) RecoveredAt() time.Time {
	if at := g.recoveredAt.Load(); at != nil {
		return *at
	}
	return time.Time{}
}

func (g *Guard) fenceLocked(since time.Time, stalled bool) {
	g.generation++
	g.recheckDue = true
	if stalled {
		g.stalledAt.CompareAndSwap(nil, &since)
	}
	if g.changed == nil {
		g.changed = make(chan struct{})
		g.lastCurrent = since
		g.fenced.Store(true)
	}
}

func (g *Guard) wakeWaitersLocked() {
	if g.changed != nil {
		close(g.changed)
		g.changed = make(chan struct{})
	}
}

func (g *Guard) startReloadLocked() {
	if g.changed != nil && !g.reloading {
		g.reloading = g.tasks.Go(g.reload) // exits on success, isolation or Stop
	}
}

// reload reloads the views and rechecks all clients.
func (g *Guard) reload() {
	g.deps.Logger.Warn("node was stalled or partitioned; pausing delivery until access data is reloaded")
	start := time.Now()
	for {
		g.mu.Lock()
		generation := g.generation
		since := g.lastCurrent
		g.mu.Unlock()
		g.markStale()
		for _, v := range g.deps.Views {
			for v.Current(g.tasks.Context()) != nil {
				if g.abortIfIsolated() || !pause.For(g.tasks.Done(), reloadRetryDelay) {
					return
				}
			}
		}
		g.beginRecheck(generation)
		g.deps.RecheckClients(since)
		if g.finishReload(generation) {
			g.deps.Logger.Info("access data reloaded; resuming delivery", "after", time.Since(start).Round(time.Millisecond))
			return
		}
		if g.abortIfUnconfirmed() {
			return
		}
	}
}

func (g *Guard) beginRecheck(generation uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.recheckDue = g.generation != generation
}

// abortIfIsolated ends the reload and returns true if the node is isolated again. The cached
// data is then used until contact is restored.
func (g *Guard) abortIfIsolated() bool {
	g.check()
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.isolated {
		return false
	}
	g.reloading = false
	g.clearStaleLocked()
	return true
}

// abortIfUnconfirmed ends the reload and returns true if the access data is in doubt again. The next
// confirmation starts another.
func (g *Guard) abortIfUnconfirmed() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.isCurrent {
		return false
	}
	g.reloading = false
	if g.isolated {
		g.clearStaleLocked()
	}
	return true
}

// finishReload lifts the fence and releases the waiters, unless another fencing event occurred
// during the reload.
func (g *Guard) finishReload(generation uint64) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.generation != generation || !g.isCurrent {
		return false
	}
	close(g.changed)
	g.changed = nil
	g.reloading = false
	if g.stalledAt.Load() != nil {
		g.recoveredAt.Store(new(time.Now()))
	}
	g.stalledAt.Store(nil)
	g.fenced.Store(false)
	return true
}
