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
	beat = 250 * time.Millisecond
	// soon is how often it looks while it does not hear them. Whoever asks it then has it look
	// as well.
	soon = 50 * time.Millisecond
	// againAfter is the pause when a view cannot be loaded.
	againAfter = 100 * time.Millisecond
)

// View is a part of what this server knows of who may see what.
type View interface {
	// Doubt says that it may be old: Current waits until it is loaded anew.
	Doubt()
	// Trust takes that back: there is nobody to load it from, nor to have changed anything.
	Trust()
	// Current returns when it is not older than a moment, or with an error after some time.
	Current(ctx context.Context) error
}

// Deps are what a Guard works with.
type Deps struct {
	Views []View
	// Others says whether most of the other servers are heard, or connected anew, and whether
	// what most agree on can come here at all. It must not wait.
	Others func() (heard, linked bool)
	// LookAgain returns when nobody who is here is given more than the views allow. All was
	// known until since.
	LookAgain func(since time.Time)
	// OnDoubt is called after a stall, and when contact with the majority is lost or restored. It
	// must not block, and may be nil.
	OnDoubt func(inContact bool)
	Logger  *slog.Logger
}

// Guard knows whether this server may have missed something. Safe for concurrent use.
type Guard struct {
	deps    Deps
	born    time.Time
	stalls  *StallDetector
	next    atomic.Int64 // when to look, since born
	doubted atomic.Bool  // known is not nil

	mu       sync.Mutex // guards what follows
	heard    bool       // most of the others are
	alone    bool       // they are gone, and nothing of them is on its way
	stood    bool       // the process did, since all was known
	clearing bool
	known    chan struct{} // closed when there is news for who waits; nil when all is known
	since    time.Time     // when all was known last, if it is not
	doubts   uint64        // so far

	tasks lifecycle.Group
}

// Start returns a guard that looks until Stop. The views are loaded by now.
func Start(deps Deps) *Guard {
	g := &Guard{deps: deps, born: time.Now(), stalls: NewStallDetector(0), heard: true}
	g.tasks.Every(soon, g.look)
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
	g.look()
	if !g.doubted.Load() {
		return nil
	}
	_, err := g.Known(ctx)
	return err
}

// Known is Wait, and counts how often something may have been missed until then. Who finds
// that as it was before somebody was let in has read nothing that is newer than what was known
// then.
func (g *Guard) Known(ctx context.Context) (doubts uint64, err error) {
	for {
		g.look()
		g.mu.Lock()
		known, alone, doubts := g.known, g.alone && !g.clearing, g.doubts
		g.mu.Unlock()
		if known == nil || alone {
			return doubts, nil
		}
		select {
		case <-known:
		case <-g.tasks.Done():
			return 0, g.tasks.Context().Err()
		case <-ctx.Done():
			return 0, ctx.Err()
		}
	}
}

// look finds out whether something may have been missed. What comes after a standstill, or
// from others who are back, may be here before the next beat, so whoever asks looks as well.
func (g *Guard) look() {
	if int64(time.Since(g.born)) < g.next.Load() {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	now := time.Since(g.born)
	previous, stood := g.stalls.Check()
	heard, linked := g.deps.Others()
	if stood || heard != g.heard {
		g.doubtLocked(previous, stood)
		if g.deps.OnDoubt != nil && g.tasks.Context().Err() == nil {
			g.deps.OnDoubt(heard)
		}
	}
	g.heard = heard
	if heard {
		g.alone = false
		g.clearUpLocked()
		g.next.Store(int64(now + beat)) // last: who finds it new finds the doubt
		return
	}
	g.next.Store(0)
	was := g.alone
	if g.alone = !linked && !g.stood; g.alone && !was {
		g.tellLocked()
	}
}

func (g *Guard) doubtLocked(since time.Time, stood bool) {
	g.doubts++
	g.stood = g.stood || stood
	if g.known == nil {
		g.known = make(chan struct{})
		g.since = since
		g.doubted.Store(true)
	}
}

// tellLocked has those look again who wait.
func (g *Guard) tellLocked() {
	if g.known != nil {
		close(g.known)
		g.known = make(chan struct{})
	}
}

func (g *Guard) clearUpLocked() {
	if g.known != nil && !g.clearing {
		g.clearing = g.tasks.Go(g.clearUp) // ends when all is known, the others are gone again, or with Stop
	}
}

// clearUp has the views loaded anew, and everybody looked at.
func (g *Guard) clearUp() {
	g.deps.Logger.Warn("node was stalled or partitioned; pausing delivery until access data is reloaded")
	began := time.Now()
	for {
		g.mu.Lock()
		doubts, since := g.doubts, g.since
		g.mu.Unlock()
		for _, v := range g.deps.Views {
			v.Doubt()
		}
		for _, v := range g.deps.Views {
			for v.Current(g.tasks.Context()) != nil {
				if g.givesUp() || !pause.For(g.tasks.Done(), againAfter) {
					return
				}
			}
		}
		g.deps.LookAgain(since)
		if g.clearedUp(doubts) {
			g.deps.Logger.Info("access data reloaded; resuming delivery", "after", time.Since(began).Round(time.Millisecond))
			return
		}
	}
}

// givesUp is true when the others are gone again. Until they are back, what is known will do.
func (g *Guard) givesUp() bool {
	g.look()
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.alone {
		return false
	}
	for _, v := range g.deps.Views {
		v.Trust()
	}
	g.clearing = false
	g.tellLocked()
	return true
}

// clearedUp lets go who waits, unless there is a doubt that came later.
func (g *Guard) clearedUp(doubts uint64) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.doubts != doubts {
		return false
	}
	close(g.known)
	g.known, g.clearing, g.stood = nil, false, false
	g.doubted.Store(false)
	return true
}
