package history

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/store/cutoff"
	"github.com/statuswire/statuswire/internal/store/directget"
	"github.com/statuswire/statuswire/status"
)

const (
	// MaxBatch is the most messages that one call of Replay.Next returns.
	MaxBatch = 200
	// DefaultTimeout limits each request to the stream, counted from when it is sent. The
	// caller's context applies as well.
	DefaultTimeout = 5 * time.Second
)

// Reader reads the STATUS stream over a small pool of connections. Each connection carries one
// batch and a few small reads at a time, and further reads wait in order. It is safe for
// concurrent use.
type Reader struct {
	batches      pool
	smallReads   pool          // multi_last, STREAM.INFO, single messages
	searchSlots  chan struct{} // semaphore held during Seek
	latency      latencyAverage
	epoch        epochCache
	probe        atomic.Pointer[probe] // the last one found; may be nil
	segments     *segments
	cache        Cache                            // may be nil
	seenSequence func() uint64                    // may be nil
	wasPurged    func(status.ConversationID) bool // may be nil
	cutoffs      cutoff.Lookup                    // may be nil
	beginnings   Beginnings                       // may be nil
	cluster      Cluster
	onSequence   func(uint64)
	onUnlisted   func(string, *streampos.Starts) // may be nil

	sharedUpdates *coalescer[updatesQuery, Snapshot]
	sharedState   *coalescer[struct{}, streamState]

	wideRange, sparseGap uint64 // set from the constants, except in tests
}

// UseCache makes replays try the cache before reading the stream, and searches fill it. Call it
// before the first read.
func (r *Reader) UseCache(c Cache) { r.cache = c }

// BypassSegments makes the replays of purged conversations always read the stream, because the
// shared segments may still have their statuses. Call it before the first read.
func (r *Reader) BypassSegments(wasPurged func(status.ConversationID) bool) { r.wasPurged = wasPurged }

// UseCutoffs makes every read skip the statuses of deleted conversations. Call it before the first
// read.
func (r *Reader) UseCutoffs(cutoffs cutoff.Lookup) { r.cutoffs = cutoffs }

// isHidden reports whether a status belongs to a deleted conversation.
func (r *Reader) isHidden(m Message) bool { return r.cutoffs.HidesStatus(directget.Message(m)) }

// UseCluster makes reads fail with ErrUnavailable while the stream's state may be outdated. Call it
// before the first read.
func (r *Reader) UseCluster(c Cluster) { r.cluster = c }

// UseSeenSequence sets a function that returns the highest sequence this node has seen by other
// means, such as live delivery. Reads then never return an older state than clients have
// already seen. Call it before the first read.
func (r *Reader) UseSeenSequence(newest func() uint64) { r.seenSequence = newest }

// OnSequence registers f to receive the highest sequence of each reply before the read returns.
// Call it before the first read.
func (r *Reader) OnSequence(f func(uint64)) { r.onSequence = f }

// NewReader returns a reader that uses one or more connections. Each must be allowed to publish
// to $JS.API.DIRECT.GET.STATUS and $JS.API.STREAM.INFO.STATUS, and to subscribe to its own
// inbox. The server runs a read in the connection's read loop, so the connections should carry
// no latency-sensitive traffic. A Reader needs no cleanup.
func NewReader(conns ...*nats.Conn) *Reader {
	r := &Reader{batches: newPool(1, conns), smallReads: newPool(smallReadsPerConn, conns), onSequence: func(uint64) {}}
	r.searchSlots = newSearchSlots(conns)
	r.cluster = standalone{}
	r.segments = newSegments(r)
	r.wideRange = wideRange
	r.sparseGap = sparseGap
	r.sharedUpdates = newCoalescer(r.readUpdates)
	r.sharedState = newCoalescer(func(ctx context.Context, _ []struct{}) (streamState, error) { return r.streamState(ctx, "") })
	return r
}

// Snapshot holds the last status of each category of a conversation, as of a single stream
// sequence.
type Snapshot struct {
	// Epoch is the stream epoch that UpToSequence belongs to.
	Epoch string
	// UpToSequence is the stream's last sequence when the snapshot was read. Any newer status
	// has a higher sequence.
	UpToSequence uint64
	// Messages holds one message per subject, in sequence order.
	Messages []Message
}

// Snapshot reads the last status of each category of a conversation.
func (r *Reader) Snapshot(ctx context.Context, c status.ConversationID) (Snapshot, error) {
	epoch, err := r.Epoch(ctx)
	if err != nil {
		return Snapshot{}, err
	}
	s, err := r.newest(ctx, []string{status.ConversationSubjects(c)}, 0)
	if err = cmp.Or(err, r.checkCurrent()); err != nil {
		return Snapshot{}, err
	}
	s.Epoch = epoch
	return s, nil
}

// LastSequences returns the newest sequence of each stored subject that matches one of the
// given literals or wildcards, and the stream's last sequence at that time. It returns
// ErrTooManySubjects if more than 1024 subjects match. It reveals no status, so it also works on a
// node without a majority.
func (r *Reader) LastSequences(ctx context.Context, subjects ...string) (last map[string]uint64, upTo uint64, err error) {
	s, err := r.newest(ctx, subjects, 0)
	if err != nil {
		return nil, 0, err
	}
	last = make(map[string]uint64, len(s.Messages))
	for _, m := range s.Messages {
		last[m.Subject] = m.Sequence
	}
	return last, s.UpToSequence, nil
}

// Range returns up to one batch of messages on all subjects, in order, starting at a sequence.
// It returns none at the end of the stream.
func (r *Reader) Range(ctx context.Context, from uint64) ([]Message, error) {
	return r.RangeN(ctx, from, MaxBatch)
}

// RangeN is like Range, but returns at most n messages. n must be positive.
func (r *Reader) RangeN(ctx context.Context, from uint64, n int) ([]Message, error) {
	p, err := r.get(ctx, request{Seq: from, Batch: min(n, MaxBatch)})
	return p.messages, err
}

// lastOfEach uses multi_last to read the last message of each subject, skipping those below
// from. It reads whole messages, because multi_last ignores no_hdr (nats-server 2.15.2), which
// would also hide the sequence. A large result takes several pages, all read at the first
// page's sequence. UpToSequence is 0 if the subjects have no messages at all.
func (r *Reader) lastOfEach(ctx context.Context, subjects []string, from uint64) (Snapshot, error) {
	var s Snapshot
	var left uint64 // messages that later pages must still return
	req := request{MultiLast: subjects, Seq: from}
	for {
		p, err := r.get(ctx, req)
		if err != nil {
			return Snapshot{}, err
		}
		if uint64(len(p.messages))+p.pending < left {
			return Snapshot{}, ErrReadFailed // dropped since the last page, or read from a lagging replica
		}
		left = p.pending
		if s.UpToSequence == 0 {
			s.UpToSequence = p.upTo
		}
		s.Messages = append(s.Messages, p.messages...)
		if p.pending == 0 || len(p.messages) == 0 {
			s.Messages, err = r.replaceHidden(ctx, s.Messages, from)
			return s, err
		}
		req.Seq = s.Messages[len(s.Messages)-1].Sequence + 1
		req.UpToSeq = s.UpToSequence
	}
}

// newest is like lastOfEachWithSequence, but retries until the result is at least as recent as
// the highest sequence this node has seen, because a lagging replica may reply.
func (r *Reader) newest(ctx context.Context, subjects []string, from uint64) (Snapshot, error) {
	if r.seenSequence == nil {
		return r.lastOfEachWithSequence(ctx, subjects, from)
	}
	seen := r.seenSequence()
	for try := 1; ; try++ {
		s, err := r.lastOfEachWithSequence(ctx, subjects, from)
		if err != nil || s.UpToSequence >= seen {
			return s, err
		}
		// A re-created or restored stream may really end below that sequence.
		state, err := r.streamState(ctx, "")
		switch {
		case err != nil:
			return Snapshot{}, err
		case s.UpToSequence >= state.last && !state.leaderless:
			return s, nil
		case try == lagAttempts:
			return Snapshot{}, ErrReadFailed
		}
		pause.For(ctx.Done(), time.Duration(try)*lagWait)
	}
}

// A replica normally lags by a few milliseconds. After a stall it lags by seconds, but then a
// retry reaches another replica.
const (
	lagAttempts = 8
	lagWait     = 5 * time.Millisecond
)
