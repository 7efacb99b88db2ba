package history

import (
	"cmp"
	"context"
	"math"
	"slices"
)

// With a wildcard filter, nats-server 2.15.2 compares every message of each cached block that it
// crosses, and goes on to the end of the stream. With a literal subject it looks the subject up
// once per block, and stops at the subject's last block. So a conversation whose statuses are
// far apart is read subject by subject.
const (
	// wideRange is the smallest range of sequences for which that is faster.
	wideRange = 20_000
	// sparseGap is the smallest mean distance between messages for which it is faster. Closer
	// messages share blocks, which would then be scanned once per subject.
	sparseGap = 1_000
)

// readFrom returns the next messages of the pass, starting at a sequence, in order and without
// gaps.
func (p *Replay) readFrom(ctx context.Context, from uint64, limit int) (pg page, err error) {
	ps := p.pass
	if len(ps.updated) > 1 && !ps.dense && from+p.r.wideRange <= ps.target {
		pg, err = p.readBySubject(ctx, from, limit)
	} else {
		pg, err = p.r.get(ctx, request{Seq: from, NextFor: ps.subject, Batch: limit, MaxBytes: maxReplayBytes})
	}
	if n := len(pg.messages); n > 0 {
		last := min(pg.messages[n-1].Sequence, ps.target)
		ps.dense = pg.pending*p.r.sparseGap > ps.target-last
	}
	return pg, err
}

// readBySubject reads each updated subject separately and merges the results.
func (p *Replay) readBySubject(ctx context.Context, from uint64, limit int) (all page, err error) {
	ps := p.pass
	each := request{Seq: from, Batch: min(limit, max(limit/len(ps.updated), minBatchSize)), MaxBytes: maxReplayBytes / len(ps.updated)}
	complete := uint64(math.MaxUint64) // up to here, no subject has unread messages
	missing := false
	for subject, newest := range ps.updated {
		if newest < from {
			continue
		}
		each.NextFor = subject
		pg, err := p.r.get(ctx, each)
		if err != nil {
			return page{}, err
		}
		all.messages = append(all.messages, pg.messages...)
		all.pending += pg.pending
		all.took = max(all.took, pg.took)
		reached := from - 1
		if n := len(pg.messages); n > 0 {
			reached = pg.messages[n-1].Sequence
		}
		if reached < newest {
			complete = min(complete, reached)
			missing = missing || pg.pending == 0
		}
	}
	slices.SortFunc(all.messages, func(a, b Message) int { return cmp.Compare(a.Sequence, b.Sequence) })
	n := 0
	bytes := 0
	for ; n < min(len(all.messages), limit) && all.messages[n].Sequence <= complete && bytes < maxReplayBytes; n++ {
		m := all.messages[n]
		bytes += m.size()
	}
	all.pending += uint64(len(all.messages) - n)
	all.messages = all.messages[:n]
	all.merged = true
	if missing { // retention has dropped the subject's newest message, or a replica lags
		all.pending = 0
	}
	return all, nil
}
