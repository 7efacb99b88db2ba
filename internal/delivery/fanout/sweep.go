package fanout

import (
	"context"
	"errors"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/recovery"
	"github.com/statuswire/statuswire/internal/platform/pause"
)

// The periodic check looks up only the topics whose conversation has changed. Each new sequence
// of the stream is attributed to its conversation (changes.go): at no cost if some topic received
// it, and otherwise by reading it. If those reads would cost more than the lookups that they
// save, they are skipped and every topic is looked up.

// Costs are in units of one lookup, which is about as much work as reading one small status.
const (
	requestCost  = 4
	bytesPerCost = 4 << 10
)

// lagWait is about how long a replica normally lags behind the leader.
const lagWait = 5 * time.Millisecond

// errCannotScan means that the new statuses are too costly to read, or partly deleted.
var errCannotScan = errors.New("cannot read all new statuses")

// sweeper visits each topic once per Options.CheckEvery, one bucket at a time. It belongs to one
// goroutine.
type sweeper struct {
	set        *upstreamSet
	bucket     int    // the next one to visit
	cycleStart uint64 // end of the change log when the first bucket was last visited
	unreadable uint64 // the sequence at which a scan last stalled
	// debt is the cost of the reads, made or skipped, minus one for each visit to a quiet topic.
	// Counting skipped reads means that a stream which stays busy is not read at all.
	debt int
}

// sweepLoop does the fan-out's periodic work until Stop.
func (f *Fanout) sweepLoop() {
	w := &sweeper{set: f.set}
	interval := f.set.bucketInterval()
	start := time.Now()
	swept := 0
	for range pause.Ticks(f.set.ctx().Done(), interval) {
		state := f.checkEpoch()
		due := int(time.Since(start) / interval) // slow replies must not stretch CheckEvery
		w.sweep(state, min(due-swept, f.set.checks.NumBuckets()))
		swept = due
		f.set.evictExpiredIdle()
	}
}

func (s *upstreamSet) bucketInterval() time.Duration {
	return s.opts.CheckEvery / time.Duration(s.checks.NumBuckets())
}

// sweep visits the next buckets. It advances the topics that cannot have missed a status, and
// schedules a check of the others. state has just been read, or is zero if it is unavailable.
func (w *sweeper) sweep(state recovery.StreamState, buckets int) {
	s := w.set
	current := state.Epoch != "" && w.updateLog(state)
	if current {
		s.observeSequence(state.Last) // before it becomes a client's position
	}
	for range buckets {
		if w.bucket == 0 {
			w.cycleStart = s.changes.trim(w.cycleStart)
		}
		for _, t := range s.checks.Bucket(w.bucket) {
			if !current || !w.advanceIfQuiet(t, state) {
				s.checks.Schedule(t)
			}
		}
		w.bucket = (w.bucket + 1) % s.checks.NumBuckets()
	}
}

// advanceIfQuiet moves the topic to the end of the stream, unless it needs a lookup.
func (w *sweeper) advanceIfQuiet(t *upstream, state recovery.StreamState) bool {
	if !t.IsOpen() || t.Epoch() != state.Epoch || t.WasInterrupted() {
		return false
	}
	changed, covered := w.set.changes.since(t.check.conversation, t.CompleteUpTo())
	if changed {
		return false
	}
	w.debt = max(0, w.debt-1)
	return covered && t.TryAdvance(state.Last)
}

// updateLog reports whether it has brought the change log up to state.Last.
func (w *sweeper) updateLog(state recovery.StreamState) bool {
	s := w.set
	maxDebt := s.checks.Len()
	budget := maxDebt/2 - w.debt
	upTo, live := s.changes.resume(state)
	spans, cost := unknownSpans(upTo, state.Last, live, maxDebt)
	var err error
	switch {
	case len(spans) == 0:
	case cost > budget:
		err = errCannotScan
	default:
		if cost, err = w.scan(spans, budget); errors.Is(err, errCannotScan) {
			cost = maxDebt
		}
	}
	w.debt = min(w.debt+cost, maxDebt)
	switch {
	case err == nil:
		s.changes.extendTo(state.Last)
	case errors.Is(err, errCannotScan):
		s.changes.skipTo(state.Last)
	default:
		return false // the next sweep continues, and the lookups log a lasting failure
	}
	return true
}

// span is an inclusive range of sequences.
type span struct{ first, last uint64 }

// unknownSpans covers the sequences in (after, last] that are not in known, and estimates the
// cost of reading them. It stops early once that exceeds maxCost.
func unknownSpans(after, last uint64, known sequenceSet, maxCost int) (spans []span, cost int) {
	for seq := after + 1; seq <= last && cost <= maxCost; seq++ {
		switch n := len(spans); {
		case known.has(seq):
		case n > 0 && seq-spans[n-1].last <= requestCost:
			cost += int(seq - spans[n-1].last)
			spans[n-1].last = seq
		default:
			cost += requestCost + 1
			spans = append(spans, span{seq, seq})
		}
	}
	return spans, cost
}

// scan reads the spans into the change log, and returns the actual cost.
func (w *sweeper) scan(spans []span, budget int) (cost int, err error) {
	s := w.set
	ctx, cancel := context.WithTimeout(s.ctx(), min(s.opts.RepairTimeout, s.bucketInterval()/2))
	defer cancel()
	emptyPages := 0
	for _, sp := range spans {
		for next := sp.first; next <= sp.last; {
			if cost > budget {
				return cost, errCannotScan
			}
			page, err := s.shared.Reader.Range(ctx, next, int(sp.last-next+1))
			cost += requestCost
			if err != nil {
				return cost, err
			}
			if len(page) == 0 { // a lagging replica, or the end of the stream was deleted
				emptyPages++
				if emptyPages >= s.opts.RepairAttempts {
					return cost, w.stalledAt(next)
				}
				pause.For(ctx.Done(), time.Duration(emptyPages)*lagWait)
			}
			for _, st := range page {
				if st.Sequence != next { // the conversation of a deleted status is unknown
					return cost, errCannotScan
				}
				cost += 1 + len(st.Data)/bytesPerCost
				next++
			}
			s.changes.addStored(page)
			s.changes.extendTo(next - 1)
		}
	}
	return cost, nil
}

// stalledAt returns the error for a sequence that no replica has returned. The first time it
// assumes a lag, and the second time a deletion.
func (w *sweeper) stalledAt(seq uint64) error {
	if w.unreadable == seq {
		return errCannotScan
	}
	w.unreadable = seq
	return recovery.ErrReplicaBehind
}
