package externalstream

import (
	"context"
	"sync"
	"time"

	"github.com/statuswire/statuswire/status"
)

// progress says how far the stream has been applied. It is safe for concurrent use.
type progress struct {
	mu       sync.Mutex    // guards the fields below
	seq      uint64        // everything up to here is applied, except in the waiting conversations
	advanced chan struct{} // closed when seq changes; nil if nobody waits
	oldest   time.Time     // no message after seq is older; zero if there is none
	// waiting has the time of each waiting conversation's first message, or zero if it was given up.
	waiting map[status.ConversationID]time.Time
}

// begin takes over the progress of earlier readers.
func (p *progress) begin(seq uint64, hasUnread bool) {
	p.reach(seq)
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case !hasUnread:
		p.oldest = time.Time{}
	case p.oldest.IsZero():
		p.oldest = time.Now()
	}
}

// reset is for a stream that this node does not read.
func (p *progress) reset() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.waiting) > 0 {
		p.seq = 0
	}
	p.oldest = time.Time{}
	p.waiting = nil
}

func (p *progress) reach(seq uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.seq = seq
	if p.advanced != nil {
		close(p.advanced)
		p.advanced = nil
	}
}

func (p *progress) passed() uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.seq
}

func (p *progress) await(ctx context.Context, seq uint64) error {
	for {
		advanced, isReached := p.watch(seq)
		if isReached {
			return nil
		}
		select {
		case <-advanced:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (p *progress) watch(seq uint64) (advanced <-chan struct{}, isReached bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.advanced == nil {
		p.advanced = make(chan struct{})
	}
	return p.advanced, p.seq >= seq
}

func (p *progress) setOldest(publishedAt time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.oldest = publishedAt
}

// setOldestAt does nothing if the reader has moved on from a sequence.
func (p *progress) setOldestAt(seq uint64, publishedAt time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.seq == seq {
		p.oldest = publishedAt
	}
}

func (p *progress) lag() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return age(p.oldest)
}

// age returns 0 for the zero time.
func age(t time.Time) time.Duration {
	if t.IsZero() {
		return 0
	}
	return max(time.Since(t), 0)
}

func (p *progress) setWaiting(ranges map[status.ConversationID]*deferredRange) {
	waiting := make(map[status.ConversationID]time.Time, len(ranges))
	for c, d := range ranges {
		waiting[c] = d.Since
		if d.IsGivenUp {
			waiting[c] = time.Time{}
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.waiting = waiting
}

func (p *progress) waitingSince(c status.ConversationID) (since time.Time, isWaiting bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	since, isWaiting = p.waiting[c]
	return since, isWaiting
}

func (p *progress) countWaiting() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.waiting)
}
