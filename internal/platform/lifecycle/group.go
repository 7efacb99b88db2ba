// Package lifecycle tracks the goroutines of a component, so that the component starts at most
// once and its Stop returns when all of them have ended.
package lifecycle

import (
	"context"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

// Group is a set of tasks that share a context. A group that is closed accepts no new task.
// Cancel, Stop, Wait and Drain all close it, and may be called repeatedly or before Start.
//
// The zero value is ready to use. A Group is safe for concurrent use and must not be copied.
type Group struct {
	once    sync.Once // creates the four fields below
	ctx     context.Context
	cancel  context.CancelFunc
	closing chan struct{} // closed when the group is closed
	idle    chan struct{} // closed when the group is closed and has no task

	mu              sync.Mutex // guards the fields below
	started, closed bool
	tasks           int
}

// Context returns the context of the tasks. It ends when the group is canceled.
func (g *Group) Context() context.Context {
	g.once.Do(func() {
		g.ctx, g.cancel = context.WithCancel(context.Background())
		g.closing = make(chan struct{})
		g.idle = make(chan struct{})
	})
	return g.ctx
}

// Done is short for Context().Done().
func (g *Group) Done() <-chan struct{} { return g.Context().Done() }

// Start reports whether the component may start: it is true for the first call, unless the group
// is closed. Components that need no such guard can run tasks without it.
func (g *Group) Start() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	first := !g.started
	g.started = true
	return first && !g.closed
}

// Go runs task in a new goroutine. If the group is closed, it does nothing and returns false.
func (g *Group) Go(task func()) bool {
	if !g.Enter() {
		return false
	}
	go func() {
		defer g.Leave()
		task()
	}()
	return true
}

// Every calls task in a new goroutine, with a pause of interval before each call, until the group
// is canceled.
func (g *Group) Every(interval time.Duration, task func()) {
	g.Go(func() {
		for pause.For(g.Done(), interval) {
			task()
		}
	})
}

// Enter counts the caller as a task until it calls Leave. It returns false if the group is closed.
func (g *Group) Enter() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.closed {
		g.tasks++
	}
	return !g.closed
}

// Leave ends a task for which Enter returned true.
func (g *Group) Leave() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.tasks--
	if g.tasks == 0 && g.closed {
		close(g.idle)
	}
}

// Close rejects new tasks and lets the others continue. It reports whether the group was open.
func (g *Group) Close() bool {
	g.Context()
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closed {
		return false
	}
	g.closed = true
	close(g.closing)
	if g.tasks == 0 {
		close(g.idle)
	}
	return true
}

// Closing returns a channel that is closed when the group is. It tells tasks to finish their work,
// whereas Done tells them to abandon it.
func (g *Group) Closing() <-chan struct{} {
	g.Context()
	return g.closing
}

// Closed reports whether the group is closed.
func (g *Group) Closed() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.closed
}

// Cancel ends the context without waiting for the tasks. It reports whether the group was open.
func (g *Group) Cancel() bool {
	wasOpen := g.Close()
	g.cancel()
	return wasOpen
}

// Stop cancels the tasks and waits until they have ended.
func (g *Group) Stop() {
	g.Cancel()
	<-g.idle
}

// Wait waits until the tasks have ended, without canceling them. If ctx ends first, it returns
// ctx's error.
func (g *Group) Wait(ctx context.Context) error {
	g.Close()
	select {
	case <-g.idle:
	case <-ctx.Done():
	}
	select {
	case <-g.idle:
		return nil
	default:
		return ctx.Err()
	}
}

// Drain lets the tasks finish until ctx ends, and then stops the group. It returns ctx's error if
// tasks had to be canceled.
func (g *Group) Drain(ctx context.Context) error {
	defer g.Stop()
	return g.Wait(ctx)
}
