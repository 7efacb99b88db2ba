package history

import (
	"context"
	"time"
)

// ReadAlone has every replay read with a filter.
func (r *Reader) DisableSharing() { r.segments.limit = 0 }

// ShareAtOnce has every replay read segments, however few there are.
func (r *Reader) ForceSharing() { r.segments.breakEven = 0 }

// KeepSegments says how many bytes are kept, and for how long.
func (r *Reader) SetSegmentLimits(bytes int, life time.Duration) {
	r.segments.limit, r.segments.ttl = bytes, life
}

// SegmentBytes is what the segments take, as they count it, and the sum of their
// pieces.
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

// Known is up to where what is stored on a subject was brought or reported.
func (p *Replay) PositionOf(subject string) uint64 { return p.positionOf(subject) }

// Batch asks the stream once for up to n messages of subject behind a sequence.
func (r *Reader) Batch(ctx context.Context, subject string, after uint64, n int) ([]Message, error) {
	p, err := r.get(ctx, request{Seq: after + 1, NextFor: subject, Batch: n})
	return p.messages, err
}

// Older is the message of the two that came first.
func Older(a, b Message) Message { return older(a, b) }

// ReadBySubject has every replay with news on several subjects read them one by one.
func (r *Reader) ReadBySubject() { r.segments.limit, r.wideRange, r.sparseGap = 0, 0, 0 }
