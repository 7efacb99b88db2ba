package history

import (
	"context"
	"sync"
)

// maxCoalesced limits how many queries share one request.
const maxCoalesced = 32

// coalescer lets concurrent callers share a request to the stream, which matters when many
// clients reconnect at once. One request is in flight, and queries that arrive in the meantime
// go into the next one. A reply is therefore never older than its query, and a lone caller does
// not wait.
type coalescer[Query, Answer any] struct {
	read     func(context.Context, []Query) (Answer, error)
	inFlight chan struct{} // semaphore held during a request

	mu   sync.Mutex // guards open and its queries
	open *sharedRequest[Query, Answer]
}

// sharedRequest is a group of queries, sent by the caller that added the first one.
type sharedRequest[Query, Answer any] struct {
	queries []Query
	done    chan struct{} // closed when the fields below are set
	answer  Answer
	ok      bool
}

func newCoalescer[Query, Answer any](read func(context.Context, []Query) (Answer, error)) *coalescer[Query, Answer] {
	return &coalescer[Query, Answer]{read: read, inFlight: make(chan struct{}, 1)}
}

// do returns a reply that covers q and possibly other queries; the caller must not modify it.
// If a shared request fails, each caller retries its own query, because another caller's query
// may be the cause.
func (c *coalescer[Query, Answer]) do(ctx context.Context, q Query) (answer Answer, err error) {
	c.mu.Lock()
	first := c.open == nil || len(c.open.queries) == maxCoalesced
	if first {
		c.open = &sharedRequest[Query, Answer]{done: make(chan struct{})}
	}
	r := c.open
	r.queries = append(r.queries, q)
	c.mu.Unlock()
	if first {
		if err := c.send(ctx, r); err != nil && len(r.queries) == 1 {
			return answer, err
		}
	}
	select {
	case <-r.done:
	case <-ctx.Done():
		return answer, ctx.Err()
	}
	if r.ok {
		return r.answer, nil
	}
	return c.read(ctx, []Query{q})
}

func (c *coalescer[Query, Answer]) send(ctx context.Context, r *sharedRequest[Query, Answer]) (err error) {
	defer close(r.done)
	select {
	case c.inFlight <- struct{}{}:
		defer func() { <-c.inFlight }()
	case <-ctx.Done():
		err = ctx.Err()
	}
	c.mu.Lock()
	if c.open == r {
		c.open = nil
	}
	c.mu.Unlock()
	if err == nil {
		r.answer, err = c.read(ctx, r.queries)
	}
	r.ok = err == nil
	return err
}

// updatesQuery asks for the last message of each subject that has a message at or after a
// sequence.
type updatesQuery struct {
	subjects []string
	from     uint64
}

func (r *Reader) readUpdates(ctx context.Context, queries []updatesQuery) (Snapshot, error) {
	var subjects []string
	from := queries[0].from
	for _, q := range queries {
		subjects = append(subjects, q.subjects...)
		from = min(from, q.from)
	}
	return r.newest(ctx, subjects, from)
}

// updates is like newest, for a replay. Replays that continue from a position share requests.
// Others do not, because their replies may be large and slow to read.
func (r *Reader) updates(ctx context.Context, subjects []string, from uint64) (Snapshot, error) {
	if from <= 1 {
		return r.newest(ctx, subjects, from)
	}
	all, err := r.sharedUpdates.do(ctx, updatesQuery{subjects, from})
	own := Snapshot{UpToSequence: all.UpToSequence}
	for _, m := range all.Messages {
		if m.Sequence >= from && matches(subjects, m.Subject) {
			own.Messages = append(own.Messages, m)
		}
	}
	return own, err
}

// stateAfter returns the stream's state after a read.
func (p *Replay) stateAfter(ctx context.Context, read readResult) (streamState, error) {
	if !read.reachedTarget {
		return p.r.streamState(ctx, p.filter.coveringSubject)
	}
	return p.stateWithFollowing(ctx, uint64(len(read.messages)))
}

// stateWithFollowing returns the stream's state, given the number of messages between the position and
// the end of the pass. Per-subject counts need a separate request, so they are omitted if too few
// messages follow the position to fill a subject.
func (p *Replay) stateWithFollowing(ctx context.Context, inPass uint64) (streamState, error) {
	if p.lowestPosition() > 0 {
		state, err := p.r.sharedState.do(ctx, struct{}{})
		following := inPass + max(state.last, p.pass.upTo) - p.pass.upTo
		if err != nil || state.maxPerSubject <= 0 || following < uint64(state.maxPerSubject) {
			return state, err
		}
	}
	return p.r.streamState(ctx, p.filter.coveringSubject)
}
