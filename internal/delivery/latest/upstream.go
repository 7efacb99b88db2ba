package latest

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/status"
)

const (
	// upstreamQueue is how many statuses may wait for dispatch. The NATS client drops
	// further ones, which are then read from the stream.
	upstreamQueue = 4096
	// checkInterval is how often the stream is checked for lost statuses.
	checkInterval = time.Second
	// streamTimeout limits one request to the stream.
	streamTimeout = 2 * time.Second
)

// upstream is the node's subscription to all statuses. Republishing is at-most-once, but
// this subscription sees every sequence, so any jump is a gap to fill from the stream.
type upstream struct {
	hub    *Hub
	cancel context.CancelFunc
	done   chan struct{}

	epoch    string
	created  time.Time
	complete uint64 // every status up to this sequence was dispatched
	stuck    bool   // a gap could not be filled; the next check retries
}

// retain opens the upstream subscription for the first feed. Call release after success.
func (h *Hub) retain(ctx context.Context) error {
	if err := h.upstreamLock.Acquire(ctx, 1); err != nil {
		return err
	}
	defer h.upstreamLock.Release(1)
	if h.upstreamRefs == 0 {
		var err error
		if h.upstream, err = openUpstream(ctx, h); err != nil {
			return fmt.Errorf("subscribe to all statuses: %w", err)
		}
	}
	h.upstreamRefs++
	return nil
}

// release closes the upstream subscription after the last feed.
func (h *Hub) release() {
	_ = h.upstreamLock.Acquire(context.Background(), 1) // fails only if the context ends
	defer h.upstreamLock.Release(1)
	h.upstreamRefs--
	if h.upstreamRefs == 0 {
		h.upstream.cancel()
		<-h.upstream.done
		h.upstream = nil
		h.stored.reset()
	}
}

func openUpstream(ctx context.Context, h *Hub) (*upstream, error) {
	ctx, cancel := context.WithTimeout(ctx, history.DefaultTimeout)
	defer cancel()
	state, err := h.deps.Stream.State(ctx)
	if err != nil {
		return nil, err
	}
	live := make(chan *nats.Msg, upstreamQueue)
	sub, err := h.deps.Conn.ChanSubscribe(status.AllSubjects, live)
	if err != nil {
		return nil, err
	}
	if err := h.deps.Conn.FlushWithContext(ctx); err != nil {
		_ = sub.Unsubscribe() // fails only if the connection is closed
		return nil, err
	}
	h.lastSequence.Store(state.Last)
	u := &upstream{hub: h, done: make(chan struct{}), epoch: state.Epoch, created: state.Created, complete: state.Last}
	ctx, u.cancel = context.WithCancel(h.tasks.Context())
	go func() { // release waits for this goroutine
		defer close(u.done)
		u.run(ctx, live)
		_ = sub.Unsubscribe()
	}()
	return u, nil
}

func (u *upstream) run(ctx context.Context, live <-chan *nats.Msg) {
	// Poll the state in a separate goroutine, so that a stream without a leader does not delay
	// live statuses.
	states := make(chan history.State)
	var background sync.WaitGroup
	defer background.Wait()
	background.Go(func() { u.poll(ctx, states) })
	background.Go(func() { u.hub.fetchSummaries(ctx) })
	for {
		select {
		case m := <-live:
			u.receive(ctx, m)
		case state := <-states:
			if state.Epoch == u.epoch {
				u.drain(ctx, live)
			}
			u.check(ctx, state)
		case <-ctx.Done():
			return
		}
	}
}

func (u *upstream) poll(ctx context.Context, states chan<- history.State) {
	for pause.For(ctx.Done(), checkInterval) {
		state, err := u.hub.deps.Stream.State(ctx)
		if err != nil {
			continue // the fan-out reports a stream that is unavailable
		}
		select {
		case states <- state:
		case <-ctx.Done():
		}
	}
}

// drain dispatches the queued statuses, so that they need not be read from the stream.
func (u *upstream) drain(ctx context.Context, live <-chan *nats.Msg) {
	for range len(live) {
		u.receive(ctx, <-live)
	}
}

func (u *upstream) receive(ctx context.Context, m *nats.Msg) {
	sequence, err := strconv.ParseUint(m.Header.Get(nats.JSSequence), 10, 64)
	if err != nil {
		return // not from the stream
	}
	if sequence > u.complete+1 && !u.stuck {
		u.fill(ctx, sequence-1)
	}
	if sequence <= u.complete || u.hub.deps.Await(ctx) != nil {
		return
	}
	if sequence == u.complete+1 {
		u.complete = sequence
	}
	u.hub.dispatch(m.Subject, sequence, m.Header, m.Data)
}

func (u *upstream) check(ctx context.Context, state history.State) {
	restored := !state.Created.Equal(u.created)
	u.created = state.Created
	if state.Epoch != u.epoch {
		u.epoch = state.Epoch
		u.complete = state.Last
		u.stuck = false
		u.hub.lastSequence.Store(state.Last)
		u.hub.reset()
		return
	}
	if restored { // the sequences continue, but statuses have gone or come back
		u.hub.reset()
	}
	if state.First > u.complete+1 {
		u.complete = state.First - 1 // earlier statuses have expired
	}
	u.fill(ctx, state.Last)
}

// fill dispatches the stored statuses up to the sequence.
func (u *upstream) fill(ctx context.Context, upTo uint64) {
	for u.stuck = false; u.complete < upTo; {
		readCtx, cancel := context.WithTimeout(ctx, streamTimeout)
		stored, err := u.hub.deps.Stream.Range(readCtx, u.complete+1)
		cancel()
		if err != nil || u.hub.deps.Await(ctx) != nil {
			u.stuck = true
			return
		}
		if len(stored) == 0 { // deleted since, or this replica is behind
			return
		}
		for _, m := range stored {
			u.complete = m.Sequence
			u.hub.dispatch(m.Subject, m.Sequence, m.Header, m.Data)
		}
	}
}
