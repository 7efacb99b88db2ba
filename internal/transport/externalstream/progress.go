package externalstream

import (
	"context"
	"sync"
	"time"
)

// progress says how far the stream has been applied. It is safe for concurrent use.
type progress struct {
	mu       sync.Mutex    // guards the fields below
	seq      uint64        // everything up to here is applied
	advanced chan struct{} // closed when seq changes; nil if nobody waits
	oldest   time.Time     // no waiting message is older; zero if none waits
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

func (p *progress) lag() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.oldest.IsZero() {
		return 0
	}
	return max(time.Since(p.oldest), 0)
}
