package history

import (
	"context"
	"sync"
	"time"
)

// segments caches ranges of the stream that many replays need. Each range is read once,
// unfiltered, and every replay picks its own messages from it. Reconnecting clients each need a
// few messages from the same range, and nats-server 2.15.2 finds them by scanning the whole
// range twice with the stream's lock held.
//
// Segments are only an optimization: anything they lack is read from the stream.
type segments struct {
	read          func(ctx context.Context, from uint64) (page, error)
	fetchInstance func(ctx context.Context) (instance string, err error)

	mu              sync.Mutex // guards the fields below and all segments
	byIndex         map[uint64]*segment
	bytes           int // total size of all chunks
	limit           int // maximum for bytes
	ttl             time.Duration
	breakEven       uint64      // breakEvenScans, except in tests
	sweeper         *time.Timer // nil when there are no segments
	instance        string      // the stream's last reported instance
	avgMessageBytes uint64      // as last reported by the stream
}

const (
	// segmentSize is the number of sequences in a segment, which one request can return.
	segmentSize = MaxBatch
	// maxSegments limits the range that one replay may read from segments. It equals ten
	// seconds at 6,000 statuses per second, which takes about half a second to read.
	maxSegments = 300
	// maxTrackedSegments limits the tracked segments. Most hold only a scan count, and take
	// about 100 bytes.
	maxTrackedSegments = 20 * maxSegments
	// maxSegmentBytes limits the cached data, to the same ten seconds of 200-byte statuses. The
	// oldest segments are evicted first.
	maxSegmentBytes = 32 << 20
	// segmentLife is how long a segment may be served. It also limits how long a purged status
	// can still be returned, unless Reader.BypassSegments knows of the purge.
	segmentLife = 2 * time.Second
	// messageOverheadBytes estimates the memory that a cached message uses in addition to its
	// subject, data and header.
	messageOverheadBytes = 160
	// breakEvenScans is how many filtered scans of a range cost as much CPU as fetching all of
	// it: 0.6 ms versus 45 ms for 10,000 statuses (BenchmarkConcurrentReplays).
	breakEvenScans = 64
)

func newSegments(r *Reader) *segments {
	return &segments{
		read: func(ctx context.Context, from uint64) (page, error) {
			return r.get(ctx, request{Seq: from, Batch: segmentSize})
		},
		fetchInstance: func(ctx context.Context) (string, error) {
			state, err := r.streamState(ctx, "")
			return state.instance(), err
		},
		byIndex:   map[uint64]*segment{},
		limit:     maxSegmentBytes,
		ttl:       segmentLife,
		breakEven: breakEvenScans,
	}
}

// segment caches the messages from first to last. It is filled from the start, one chunk per
// request.
type segment struct {
	first, last uint64
	scans       uint64    // replay reads that needed this range
	startedAt   time.Time // when its first read began; until then, when it was first needed
	chunks      []*chunk
	bytes       int
	flight      *flight // the fetch in progress, if any
}

// flight is a chunk being fetched. The other fields are set before done is closed.
type flight struct {
	done chan struct{}

	chunk     *chunk // nil if there are no further messages
	err       error
	abandoned bool // the fetching caller's context ended
}

// next returns the first sequence that has not been fetched yet.
func (g *segment) next() uint64 {
	if n := len(g.chunks); n > 0 {
		return g.chunks[n-1].through + 1
	}
	return g.first
}

func indexOf(seq uint64) uint64 { return (seq - 1) / segmentSize }

// segmentLocked returns the segment at index, and creates it if it is missing or expired.
func (s *segments) segmentLocked(index uint64, now time.Time) *segment {
	g := s.byIndex[index]
	if g != nil && now.Sub(g.startedAt) < s.ttl {
		return g
	}
	if g != nil {
		s.bytes -= g.bytes
	}
	g = &segment{first: index*segmentSize + 1, last: (index + 1) * segmentSize, startedAt: now}
	s.byIndex[index] = g
	if s.sweeper == nil {
		s.sweeper = time.AfterFunc(s.ttl, s.sweep)
	}
	return g
}

// sweep removes expired segments.
func (s *segments) sweep() {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	for index, g := range s.byIndex {
		if now.Sub(g.startedAt) >= s.ttl {
			s.dropLocked(index, g)
		}
	}
	s.sweeper = nil
	if len(s.byIndex) > 0 {
		s.sweeper = time.AfterFunc(s.ttl/2, s.sweep)
	}
}

func (s *segments) dropLocked(index uint64, g *segment) {
	s.bytes -= g.bytes
	delete(s.byIndex, index)
}

// recordInterest records a replay's interest in the range [from, to], and reports whether it
// should read that range from segments. end is the stream's last sequence.
//
// This is the ski rental rule: missing segments are fetched once recent filtered scans of them
// have cost as much as fetching would. The total cost is thus at most twice the optimum, and
// replays that are few or far apart use a filter. Segments that are already cached cost
// nothing, and save this replay's scan.
func (s *segments) recordInterest(from, to, end uint64) (share bool) {
	begin := indexOf(from)
	last := indexOf(to)
	if last-begin >= maxSegments {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	tooLong := (to-from+1)*(s.avgMessageBytes+messageOverheadBytes) > uint64(s.limit)
	if tooLong || uint64(len(s.byIndex))+last-begin >= maxTrackedSegments {
		return false
	}
	now := time.Now()
	var scans, missing uint64
	for i := begin; i <= last; i++ {
		g := s.segmentLocked(i, now)
		g.scans++
		switch next := g.next(); {
		case g.flight != nil || next > min(to, g.last):
			scans++
		case next == g.first:
			// Count a full segment even at the end of the stream, so that a few replays never
			// share.
			scans += g.scans
			missing += segmentSize
		default:
			scans += g.scans
			missing += min(end, g.last) - next + 1
		}
	}
	return scans*segmentSize >= missing*s.breakEven
}

// chunkAt returns the chunk that contains the sequence, fetching it or waiting for it if
// necessary. It returns nil if no messages are stored from there on, or if the segment keeps
// being evicted before it reaches the sequence.
func (s *segments) chunkAt(ctx context.Context, seq uint64) (*chunk, error) {
	for range segmentSize {
		s.mu.Lock()
		g := s.segmentLocked(indexOf(seq), time.Now())
		if p := findChunk(g.chunks, seq); p != nil {
			s.mu.Unlock()
			return p, nil
		}
		f := g.flight
		isFetcher := g.flight == nil
		if isFetcher {
			f = &flight{done: make(chan struct{})}
			g.flight = f
		}
		s.mu.Unlock()
		if isFetcher {
			s.fetch(ctx, g, f)
		}
		select {
		case <-f.done:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		switch {
		case f.abandoned && !isFetcher:
		case f.err != nil || f.chunk == nil:
			return nil, f.err
		case f.chunk.contains(seq): // its segment may already be evicted
			return f.chunk, nil
		}
	}
	return nil, nil
}

// fetch reads the next chunk of a segment.
func (s *segments) fetch(ctx context.Context, g *segment, f *flight) {
	var p *chunk
	var start time.Time
	err := ErrReadFailed // reported to waiters after a panic
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		f.chunk = p
		f.err = err
		f.abandoned = err != nil && ctx.Err() != nil
		g.flight = nil
		if p != nil && s.byIndex[indexOf(g.first)] == g && p.instance == s.instance {
			s.addChunkLocked(g, p, start)
		}
		close(f.done)
	}()
	var instance string
	if instance, err = s.currentInstance(ctx); err != nil {
		return
	}
	s.mu.Lock()
	from := g.next() // only the current fetch advances it
	s.mu.Unlock()
	var pg page
	if pg, err = s.read(ctx, from); err == nil && len(pg.messages) > 0 {
		p = newChunk(instance, from, g.last, pg.messages)
		start = time.Now().Add(-pg.took)
	}
}

// addChunkLocked adds a chunk to its segment, and evicts the oldest segments if the cache is
// over its limit.
func (s *segments) addChunkLocked(g *segment, p *chunk, start time.Time) {
	if len(g.chunks) == 0 {
		g.startedAt = start
	}
	g.chunks = append(g.chunks, p)
	g.bytes += p.bytes
	s.bytes += p.bytes
	for s.bytes > s.limit {
		var at uint64
		var oldest *segment
		for i, other := range s.byIndex {
			if other.bytes > 0 && (oldest == nil || other.startedAt.Before(oldest.startedAt)) {
				at = i
				oldest = other
			}
		}
		s.dropLocked(at, oldest)
	}
}

// currentInstance returns the stream's last reported instance, and requests it if there is none. If
// the stream reports the same instance after a read, the data belongs to that instance.
func (s *segments) currentInstance(ctx context.Context) (string, error) {
	s.mu.Lock()
	instance := s.instance
	s.mu.Unlock()
	if instance != "" {
		return instance, nil
	}
	return s.fetchInstance(ctx)
}

// observeState records the stream's state, and clears the cache if the instance has changed.
func (s *segments) observeState(state streamState) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if state.messages > 0 {
		s.avgMessageBytes = state.bytes / state.messages
	}
	if s.instance != "" && s.instance != state.instance() {
		s.clearLocked()
	}
	s.instance = state.instance()
}

// clear drops all segments, because they may belong to an earlier stream.
func (s *segments) clear() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.clearLocked()
}

func (s *segments) clearLocked() {
	s.bytes = 0
	clear(s.byIndex)
}
