package durable

import (
	"context"
	"fmt"
	"sync"
)

// Commit returns when the messages that the stream acknowledged before the call would survive a power
// cut. Concurrent calls share one sync. It does nothing if the operator has chosen speed.
func (s *Streams) Commit(ctx context.Context, stream string) error {
	if !s.node.SyncsBeforeReply() {
		return nil
	}
	r := s.roundsOf(stream).join()
	defer r.leave()
	select {
	case <-r.done:
		return r.err
	case <-ctx.Done():
		return fmt.Errorf("sync stream %s: %w", stream, ctx.Err())
	}
}

// CommitsStatuses reports whether statuses and deltas wait for Commit. In a cluster, a majority suffices.
func (s *Streams) CommitsStatuses() bool { return s.node.SyncsBeforeReply() && !s.node.Clustered() }

func (s *Streams) roundsOf(stream string) *rounds {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.rounds[stream] == nil {
		s.rounds[stream] = &rounds{sync: func(ctx context.Context) error {
			if s.node.Clustered() {
				return s.Sync(ctx, stream)
			}
			return s.node.SyncAppended(stream)
		}}
	}
	return s.rounds[stream]
}

// rounds runs one sync at a time, for all who have joined before it begins.
type rounds struct {
	sync func(context.Context) error

	mu        sync.Mutex
	next      *round // nil if nobody waits for it
	isRunning bool
}

type round struct {
	of      *rounds
	waiters int             // guarded by of.mu
	ctx     context.Context // ends when the last waiter has left
	cancel  context.CancelFunc
	done    chan struct{}
	err     error
}

// join returns the next round. The caller must leave it.
func (r *rounds) join() *round {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.next == nil {
		ctx, cancel := context.WithCancel(context.Background())
		r.next = &round{of: r, ctx: ctx, cancel: cancel, done: make(chan struct{})}
	}
	r.next.waiters++
	if !r.isRunning {
		r.isRunning = true
		go r.run()
	}
	return r.next
}

func (r *round) leave() {
	r.of.mu.Lock()
	defer r.of.mu.Unlock()
	r.waiters--
	if r.waiters > 0 {
		return
	}
	r.cancel()
	if r.of.next == r {
		r.of.next = nil
	}
}

// run returns when nobody waits.
func (r *rounds) run() {
	for current := r.take(); current != nil; current = r.take() {
		current.err = r.sync(current.ctx)
		close(current.done)
	}
}

func (r *rounds) take() *round {
	r.mu.Lock()
	defer r.mu.Unlock()
	current := r.next
	r.next = nil
	r.isRunning = current != nil
	return current
}
