// Package fence pauses delivery on a cluster node whose access data may be stale. A node that was
// stalled or partitioned has missed revocations, but receives the statuses published meanwhile at
// once. The Guard holds those back until the views (internal/store/kvcache) are reloaded:
//
//	in contact ──▶ contact lost, or process stalled ──▶ contact restored
//	    ▲     Wait blocks, unless the node is isolated        │ Wait blocks
//	    └── connections rechecked ◀── views reloaded ◀────────┘
//
// An isolated node has no statuses newer than its access data, so it keeps delivering.
package fence

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/statuswire/statuswire/internal/platform/lifecycle"
	"github.com/statuswire/statuswire/internal/platform/pause"
)

const (
	// beat is how often a Guard looks.
	checkInterval = 250 * time.Millisecond
	// soon is how often it looks while it does not hear them. Whoever asks it then has it look
	// as well.
	noContactCheckInterval = 50 * time.Millisecond
	// againAfter is the pause when a view cannot be loaded.
	reloadRetryDelay = 100 * time.Millisecond
)

// View is a part of what this server knows of who may see what.
type View interface {
	// Doubt says that it may be old: Current waits until it is loaded anew.
	MarkStale()
	// Trust takes that back: there is nobody to load it from, nor to have changed anything.
	ClearStale()
	// Current returns when it is not older than a moment, or with an error after some time.
	Current(ctx context.Context) error
}

// Deps are what a Guard works with.
type Deps struct {
	Views []View
	// Others says whether most of the other servers are heard, or connected anew, and whether
	// what most agree on can come here at all. It must not wait.
	Contact func() (inContact, connected bool)
	// LookAgain returns when nobody who is here is given more than the views allow. All was
	// known until since.
	RecheckClients func(since time.Time)
	// OnDoubt is called after a stall, and when contact with the majority is lost or restored. It
	// must not block, and may be nil.
	OnFence func(inContact bool)
	Logger  *slog.Logger
}

// Guard knows whether this server may have missed something. Safe for concurrent use.
type Guard struct {
	deps      Deps
	start     time.Time
	stalls    *StallDetector
	nextCheck atomic.Int64 // when to look, since born
	fenced    atomic.Bool  // known is not nil

	mu          sync.Mutex // guards what follows
	inContact   bool       // most of the others are
	isolated    bool       // they are gone, and nothing of them is on its way
	stalled     bool       // the process did, since all was known
	reloading   bool
	changed     chan struct{} // closed when there is news for who waits; nil when all is known
	lastCurrent time.Time     // when all was known last, if it is not
	generation  uint64        // so far

	tasks lifecycle.Group
}

// Start returns a guard that looks until Stop. The views are loaded by now.
func Start(deps Deps) *Guard {
	g := &Guard{deps: deps, start: time.Now(), stalls: NewStallDetector(0), inContact: true}
	g.tasks.Every(noContactCheckInterval, g.check)
	return g
}

// Stop lets go who waits, and returns when nothing is under way.
func (g *Guard) Stop(context.Context) error {
	g.mu.Lock() // nobody is about to begin something
	g.tasks.Cancel()
	g.mu.Unlock()
	g.tasks.Stop()
	return nil
}

// Wait returns when this server knows who may have what is here to be handed on: at once, but
// for the seconds after it stood still or was cut off. It is an error when ctx ends before, or
// Stop is called.
func (g *Guard) Wait(ctx context.Context) error {
	g.check()
	if !g.fenced.Load() {
		return nil
	}
	_, err := g.WaitGeneration(ctx)
	return err
}

// Known is Wait, and counts how often something may have been missed until then. Who finds
// that as it was before somebody was let in has read nothing that is newer than what was known
// then.
func (g *Guard) WaitGeneration(ctx context.Context) (generation uint64, err error) {
	for {
		g.check()
		g.mu.Lock()
		changed, isolated, generation := g.changed, g.isolated && !g.reloading, g.generation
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

// look finds out whether something may have been missed. What comes after a standstill, or
// from others who are back, may be here before the next beat, so whoever asks looks as well.
func (g *Guard) check() {
	if int64(time.Since(g.start)) < g.nextCheck.Load() {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	now := time.Since(g.start)
	previous, stalled := g.stalls.Check()
	inContact, connected := g.deps.Contact()
	if stalled || inContact != g.inContact {
		g.fenceLocked(previous, stalled)
		if g.deps.OnFence != nil && g.tasks.Context().Err() == nil {
			g.deps.OnFence(inContact)
		}
	}
	g.inContact = inContact
	if inContact {
		g.isolated = false
		g.startReloadLocked()
		g.nextCheck.Store(int64(now + checkInterval)) // last: who finds it new finds the doubt
		return
	}
	g.nextCheck.Store(0)
	wasIsolated := g.isolated
	if g.isolated = !connected && !g.stalled; g.isolated && !wasIsolated {
		g.wakeWaitersLocked()
	}
}

func (g *Guard) fenceLocked(since time.Time, stalled bool) {
	g.generation++
	g.stalled = g.stalled || stalled
	if g.changed == nil {
		g.changed = make(chan struct{})
		g.lastCurrent = since
		g.fenced.Store(true)
	}
}

// tellLocked has those look again who wait.
func (g *Guard) wakeWaitersLocked() {
	if g.changed != nil {
		close(g.changed)
		g.changed = make(chan struct{})
	}
}

func (g *Guard) startReloadLocked() {
	if g.changed != nil && !g.reloading {
		g.reloading = g.tasks.Go(g.reload) // ends when all is known, the others are gone again, or with Stop
	}
}

// clearUp has the views loaded anew, and everybody looked at.
func (g *Guard) reload() {
	g.deps.Logger.Warn("node was stalled or partitioned; pausing delivery until access data is reloaded")
	start := time.Now()
	for {
		g.mu.Lock()
		generation, since := g.generation, g.lastCurrent
		g.mu.Unlock()
		for _, v := range g.deps.Views {
			v.MarkStale()
		}
		for _, v := range g.deps.Views {
			for v.Current(g.tasks.Context()) != nil {
				if g.abortIfIsolated() || !pause.For(g.tasks.Done(), reloadRetryDelay) {
					return
				}
			}
		}
		g.deps.RecheckClients(since)
		if g.finishReload(generation) {
			g.deps.Logger.Info("access data reloaded; resuming delivery", "after", time.Since(start).Round(time.Millisecond))
			return
		}
	}
}

// givesUp is true when the others are gone again. Until they are back, what is known will do.
func (g *Guard) abortIfIsolated() bool {
	g.check()
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.isolated {
		return false
	}
	for _, v := range g.deps.Views {
		v.ClearStale()
	}
	g.reloading = false
	g.wakeWaitersLocked()
	return true
}

// clearedUp lets go who waits, unless there is a doubt that came later.
func (g *Guard) finishReload(generation uint64) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.generation != generation {
		return false
	}
	close(g.changed)
	g.changed, g.reloading, g.stalled = nil, false, false
	g.fenced.Store(false)
	return true
}
