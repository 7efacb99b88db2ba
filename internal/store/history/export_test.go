package history

import (
	"context"
	"time"
)

// DisableSharing makes every replay use filtered reads.
func (r *Reader) DisableSharing() { r.segments.limit = 0 }

// ForceSharing makes every replay use segments, however few replays there are.
func (r *Reader) ForceSharing() { r.segments.breakEven = 0 }

// SetSegmentLimits sets the size limit and lifetime of the segment cache.
func (r *Reader) SetSegmentLimits(bytes int, life time.Duration) {
	r.segments.limit, r.segments.ttl = bytes, life
}

// SegmentBytes returns the cache's own size counter and the actual sum of its chunks.
func (r *Reader) SegmentBytes() (counted, held int) {
	s := r.segments
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, g := range s.byIndex {
		for _, p := range g.chunks {
			held += p.bytes
		}
	}
	return s.bytes, held
}

// PositionOf returns the sequence up to which a subject's messages were returned or reported as
// truncated.
func (p *Replay) PositionOf(subject string) uint64 { return p.positionOf(subject) }

// Batch makes one request for up to n messages of subject after a sequence.
func (r *Reader) Batch(ctx context.Context, subject string, after uint64, n int) ([]Message, error) {
	p, err := r.get(ctx, request{Seq: after + 1, NextFor: subject, Batch: n})
	return p.messages, err
}

// KeepProbe makes the current probe last for the rest of the test.
func (r *Reader) KeepProbe() {
	r.probe.Store(&probe{r.probe.Load().subject, time.Now().Add(time.Hour)})
}

// Older exports older for tests.
func Older(a, b Message) Message { return older(a, b) }

// ReadBySubject makes every replay with several updated subjects read them separately.
func (r *Reader) ReadBySubject() { r.segments.limit, r.wideRange, r.sparseGap = 0, 0, 0 }
