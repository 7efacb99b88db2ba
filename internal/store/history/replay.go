package history

import (
	"context"
	"errors"
	"maps"
	"math"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/runscope"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/status"
)

// Query selects statuses of a conversation. For each subject, it selects those after the
// greater of Place.After and Place.Seen.
type Query struct {
	Conversation status.ConversationID
	// Categories lists the categories to include. Empty means all.
	Categories []status.Category
	Place      streampos.Position
	// KeepsEpoch is true if the client never replaces its epoch. See streampos.Starts.AcceptsKept.
	KeepsEpoch bool
	// HoldsPosition is true if a zero Place is the reader's position, and not a request for all that is stored.
	// A Place with an epoch implies that, unless the query has Last or Before.
	HoldsPosition bool
	// Since excludes statuses stored earlier. Zero excludes none.
	Since time.Time
	// MinPriority excludes statuses of lower priority. Empty excludes none.
	MinPriority status.Priority
	// WithoutDeltas excludes statuses that append to a part of a run, or replace it.
	WithoutDeltas bool
	// Scope excludes the statuses outside one run and its steps. Nil excludes none.
	Scope *runscope.Scope
	// Before excludes this sequence and all later ones. Zero excludes none.
	Before uint64
	// Last keeps only this many of the newest selected statuses. Zero keeps all.
	Last int
	// IgnoreEarlierLoss makes a query with Last that finds too few not report what has expired before them,
	// unless the conversation was trimmed, or has no status left in a store that is too small for the maximum age.
	IgnoreEarlierLoss bool
}

// Batch is one part of a replay.
type Batch struct {
	// Messages are in stream order. The slice can be empty before Done, if the filter rejected
	// everything that was read.
	Messages []Message
	// UpTo is the sequence up to which all selected messages have been returned or reported as
	// truncated.
	UpTo uint64
	// Epoch is the epoch that UpTo belongs to. It is later than the query's if the server has started since.
	Epoch string
	// Truncated is the first available sequence if retention has dropped selected messages
	// before Messages, and otherwise 0. A subject at its message limit counts as truncated
	// whenever its oldest message does not directly follow the position, because the subjects
	// of the dropped messages are unknown.
	Truncated uint64
	// Done is true once the replay has reached the end that the stream had when reading began.
	// Next may be called again to read newer messages.
	Done bool
}

// Replay reads the results of a query in batches. It holds no resources between calls, and
// needs no cleanup. It is not safe for concurrent use.
type Replay struct {
	r      *Reader
	filter filter

	epoch      string // of the position and all returned batches; "" while unknown
	epochFixed bool   // the caller knows the epoch, from its query or a batch
	keepsEpoch bool

	holdsPosition bool // see Query.HoldsPosition

	after uint64            // all selected messages up to here were returned
	seen  map[string]uint64 // as in Query.Place.Seen
	floor uint64            // the last sequence that Since is known to exclude
	end   uint64            // the last sequence that Before allows

	search   *search // nil once the start is known
	found    *found  // nil unless the search has kept its result
	start    uint64  // the sequence before the oldest status of that result
	hasOlder bool

	batchSize  int   // limit for the next batch
	skipped    int   // messages that the filter has excluded, up to MaxBatch
	pass       *pass // nil between passes
	emptyReads int   // consecutive empty reads although messages were expected
}

// pass is one scan of the stream, up to its last sequence when the pass began.
type pass struct {
	subject string // a literal if only one subject was updated, else the covering subject
	next    uint64
	target  uint64            // sequence of the last selected message
	upTo    uint64            // the stream's last sequence
	updated map[string]uint64 // last sequence of each subject with new messages
	dense   bool              // the remaining messages are close together
}

// maxReplayBytes limits a replay batch, which is queued for one client as a whole. The last
// message may exceed it.
const maxReplayBytes = 128 << 10

// The server holds the stream's lock while it reads a batch, which takes longer when the
// messages are far apart. The batch size therefore adapts to the read time.
const (
	initialBatchSize = 100
	minBatchSize     = 20
	fastRead         = time.Millisecond     // below this, the batch size doubles
	slowRead         = 3 * time.Millisecond // above this, the batch size halves
)

// maxEmptyReads limits consecutive empty reads after the stream reported new messages. A
// lagging replica or retention can cause them.
const maxEmptyReads = 3

// Replay returns a replay for the query, without sending any request yet.
func (r *Reader) Replay(q Query) *Replay {
	p := &Replay{r: r, filter: newFilter(q), epoch: q.Place.Epoch, epochFixed: q.Place.Epoch != "", after: q.Place.After, seen: maps.Clone(q.Place.Seen), batchSize: initialBatchSize}
	if p.seen == nil {
		p.seen = map[string]uint64{}
	}
	p.keepsEpoch = q.KeepsEpoch
	p.holdsPosition = q.HoldsPosition || q.Place.Epoch != "" && q.Last == 0 && q.Before == 0
	p.end = math.MaxUint64
	if q.Before > 0 {
		p.end = q.Before - 1
	}
	if q.Last > 0 {
		p.search = &search{query: q}
	}
	return p
}

// Next returns the next batch, with at most min(limit, MaxBatch) messages. It returns
// ErrAheadOfStream if the position is beyond the stream's last sequence or no longer valid.
// After an error, the call can be repeated.
func (p *Replay) Next(ctx context.Context, limit int) (Batch, error) {
	for p.search != nil {
		if _, err := p.Seek(ctx); err != nil {
			return Batch{}, err
		}
	}
	if p.found != nil {
		return p.nextFound(limit), nil
	}
	for {
		b, err := p.next(ctx, limit)
		if !p.mayRepeatAfter(err) {
			return b, err
		}
	}
}

// mayRepeatAfter reports whether err is a change of epoch that does not concern the caller, who has no
// position yet, or one that is still valid.
func (p *Replay) mayRepeatAfter(err error) bool {
	return errors.Is(err, errEpochRenewed) || errors.Is(err, ErrEpochMismatch) && !p.epochFixed
}

func (p *Replay) next(ctx context.Context, limit int) (Batch, error) {
	if p.pass == nil {
		if err := p.beginPass(ctx); err != nil {
			return Batch{}, err
		}
		if b, ok := p.readRecent(limit); ok {
			return b, nil
		}
	}
	read, state, err := p.read(ctx, min(limit, MaxBatch)+p.skipped) // or a small limit makes a long scan crawl
	if err != nil {
		return Batch{}, err
	}
	read.trimAfter(limit, p.selects)
	truncated, err := p.detectTruncation(ctx, &read, state)
	if err != nil {
		return Batch{}, err
	}
	p.skip(truncated)
	p.epochFixed = true
	b := Batch{Epoch: p.epoch, Truncated: truncated.first(), Done: read.reachedTarget}
	for _, m := range read.messages {
		if p.selects(m) {
			b.Messages = append(b.Messages, m)
		}
	}
	p.skipped = min(p.skipped+len(read.messages)-len(b.Messages), MaxBatch)
	p.after = max(p.after, read.upTo)
	b.UpTo = p.after
	p.pass.next = p.after + 1
	if read.passEnded {
		p.pass = nil
	}
	return b, nil
}

// beginPass finds the subjects with new messages and plans a pass over them. If there are none,
// the pass is empty.
func (p *Replay) beginPass(ctx context.Context) error {
	if p.epoch == "" {
		epoch, err := p.r.Epoch(ctx)
		if err != nil {
			return err
		}
		p.epoch = epoch
	}
	p.renewEpoch(p.r.Starts())
	s, err := p.r.updates(ctx, p.filter.subjects, p.lowestPosition()+1)
	if err != nil {
		return err
	}
	ps := &pass{subject: p.filter.coveringSubject, upTo: min(s.UpToSequence, p.end), updated: map[string]uint64{}}
	for _, m := range s.Messages {
		known := p.positionOf(m.Subject)
		if m.Sequence <= known || m.Time.Before(p.filter.since) {
			continue
		}
		if len(ps.updated) == 0 || known+1 < ps.next {
			ps.next = known + 1
		}
		ps.updated[m.Subject] = m.Sequence
		ps.target = max(ps.target, min(m.Sequence, p.end))
	}
	if len(ps.updated) == 1 {
		for subject := range ps.updated {
			ps.subject = subject
		}
	}
	if len(ps.updated) > 0 {
		if err := p.findFloor(ctx); err != nil {
			return err
		}
		ps.next = max(ps.next, p.floor+1)
	}
	p.pass = ps
	return nil
}

// findFloor looks up, once, the sequence that corresponds to Since.
func (p *Replay) findFloor(ctx context.Context) error {
	if p.filter.since.IsZero() || p.floor > 0 {
		return nil
	}
	first, found, err := p.r.getOne(ctx, request{StartTime: p.filter.since, NextFor: ">"})
	if err != nil {
		return err
	}
	if found {
		p.floor = first.Sequence - 1
	} // otherwise it was dropped or this replica lags; the filter still applies
	return nil
}

// read returns the next messages of the pass and the stream's state. The state is requested
// after the batch, so that no dropped message goes unnoticed.
func (p *Replay) read(ctx context.Context, limit int) (readResult, streamState, error) {
	if p.pass.ended() {
		read := readResult{upTo: p.pass.upTo, passEnded: true, reachedTarget: true}
		state, err := p.stateAfter(ctx, read)
		return read, state, err
	}
	read, ok, err := p.readShared(ctx, min(limit, MaxBatch))
	if err != nil {
		return readResult{}, streamState{}, err
	}
	if ok {
		state, err := p.stateAfter(ctx, read)
		stale := err == nil && (state.instance() != read.instance || state.last < read.newest)
		if !stale {
			p.emptyReads = 0 // progress was made
			return read, state, err
		}
		p.r.segments.clear() // the stream was re-created or restored
	}
	if read, err = p.readFiltered(ctx, min(limit, p.batchSize)); err != nil {
		return readResult{}, streamState{}, err
	}
	state, err := p.stateAfter(ctx, read)
	return read, state, err
}

// ended reports whether there is nothing left to read.
func (ps *pass) ended() bool { return ps.next > ps.target || len(ps.updated) == 0 }

// readFiltered reads the next messages of the pass directly from the stream, with a subject
// filter.
func (p *Replay) readFiltered(ctx context.Context, limit int) (readResult, error) {
	ps := p.pass
	if gap := ps.target - ps.next + 1; gap < uint64(limit) {
		limit = int(gap)
	}
	pg, err := p.readFrom(ctx, ps.next, limit)
	if err != nil {
		return readResult{}, err
	}
	p.adaptBatchSize(pg.took)
	read := readResult{messages: pg.messages, upTo: p.after}
	for i, m := range pg.messages {
		if m.Sequence > ps.upTo {
			read.messages = pg.messages[:i]
			read.reachedTarget = true
			break
		}
		read.upTo = m.Sequence
		read.reachedTarget = m.Sequence >= ps.target
	}
	switch {
	case read.reachedTarget:
		read.passEnded = true
		read.upTo = ps.upTo
	case pg.pending == 0:
		read.passEnded = true // the target was dropped, or this replica does not have it yet
	}
	if len(read.messages) > 0 && !pg.merged {
		read.oldest = &read.messages[0]
	}
	if len(pg.messages) > 0 {
		read.newest = pg.messages[len(pg.messages)-1].Sequence
		p.emptyReads = 0
		return read, nil
	}
	p.emptyReads++
	if p.emptyReads >= maxEmptyReads {
		p.emptyReads = 0
		p.pass = nil
		return readResult{}, ErrReadFailed
	}
	return read, nil
}

func (p *Replay) adaptBatchSize(took time.Duration) {
	switch {
	case took > slowRead:
		p.batchSize = max(p.batchSize/2, minBatchSize)
	case took < fastRead:
		p.batchSize = min(p.batchSize*2, MaxBatch)
	}
}

// selects reports whether m follows the position, and passes the filter.
func (p *Replay) selects(m Message) bool {
	return m.Sequence > p.positionOf(m.Subject) && p.filter.matches(m)
}

// positionOf returns the sequence up to which the caller has the subject's messages.
func (p *Replay) positionOf(subject string) uint64 { return max(p.after, p.seen[subject]) }

// lowestPosition returns the lowest position among the selected subjects.
func (p *Replay) lowestPosition() uint64 {
	if p.filter.categories == nil {
		return p.after // the position of any subject that is not in seen
	}
	lowest := p.positionOf(p.filter.subjects[0])
	for _, subject := range p.filter.subjects[1:] {
		lowest = min(lowest, p.positionOf(subject))
	}
	return lowest
}
