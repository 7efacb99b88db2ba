package history

import (
	"context"
	"errors"
	"maps"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/status"
)

// Query says which statuses of a conversation are wanted: of each subject those
// after the place's position, which is the greater one of After and Seen.
type Query struct {
	Conversation status.ConversationID
	// Categories: empty for all.
	Categories []status.Category
	Place      streampos.Position
	// Since leaves out what was stored before; zero for nothing.
	Since time.Time
	// MinPriority leaves out what is less urgent; "" for nothing.
	MinPriority status.Priority
	// Last leaves out all but the newest so many of what the other fields select; 0 for nothing.
	Last int
}

// Batch is a piece of a replay.
type Batch struct {
	// Messages are in the order of the stream. There may be none although Done
	// is false: then all that were read were not wanted.
	Messages []Message
	// UpTo: everything wanted up to this sequence has been returned, or is
	// reported as truncated.
	UpTo uint64
	// Epoch names the life of the stream that UpTo is of. Another one's sequences
	// have nothing to do with this one's.
	Epoch string
	// Truncated is not 0 when retention has dropped something that was wanted,
	// from before Messages: the first sequence that could still be had. A
	// subject that holds as many messages as it may counts as truncated when its
	// oldest does not follow the position directly; whether what was between was
	// its own nobody knows any more.
	Truncated uint64
	// Done: the tail is reached, as it was when reading began. Next may be
	// called again for what has come since.
	Done bool
}

// Replay reads what a query wants, batch by batch. It holds nothing between two
// calls and has nothing to close. Not safe for concurrent use.
type Replay struct {
	r      *Reader
	filter filter

	epoch      string // of all that was returned, and of the place; "" while it is not known
	epochFixed bool   // the caller knows it, by its query or a batch

	after uint64            // everything wanted up to it was returned
	seen  map[string]uint64 // as Place.Seen
	floor uint64            // what Since leaves out ends here, as far as known

	search *search // nil: the start is known

	batchSize  int   // of the next batch, at most
	pass       *pass // nil: ask what is new
	emptyReads int   // batches in a row that brought nothing although something was there
}

// pass is one way through the stream, up to where it ended when the pass began.
type pass struct {
	subject string // what is read: a literal if one subject has news, else all
	next    uint64
	target  uint64            // the last message that is wanted
	upTo    uint64            // the stream's last
	updated map[string]uint64 // the last message of each subject that has news
	dense   bool              // the remaining messages are close together
}

// maxReplayBytes bounds a batch of a replay, which goes to one browser's queue
// as a whole. The last message may exceed it.
const maxReplayBytes = 128 << 10

// A batch holds the stream's lock for as long as it is read, and that is as long as
// the way between its messages: where they are sparse, a batch has fewer.
const (
	initialBatchSize = 100
	minBatchSize     = 20
	fastRead         = time.Millisecond     // below it the next batch may be larger
	slowRead         = 3 * time.Millisecond // above it the next batch is smaller
)

// maxNothing is how many batches in a row may bring nothing although the stream
// has said that there is something: a replica that lags, or retention.
const maxEmptyReads = 3

// Replay begins a replay. It asks nothing yet.
func (r *Reader) Replay(q Query) *Replay {
	p := &Replay{r: r, filter: newFilter(q), epoch: q.Place.Epoch, epochFixed: q.Place.Epoch != "", after: q.Place.After, seen: maps.Clone(q.Place.Seen), batchSize: initialBatchSize}
	if p.seen == nil {
		p.seen = map[string]uint64{}
	}
	if q.Last > 0 {
		p.search = &search{missing: q.Last}
	}
	return p
}

// Next returns the next batch, of at most `most` messages and never more than
// MaxBatch. It is ErrAheadOfStream when the place is above the stream's last
// sequence or of another epoch. After an error the same batch can be asked for again.
func (p *Replay) Next(ctx context.Context, limit int) (Batch, error) {
	for p.search != nil {
		if _, err := p.Seek(ctx); err != nil {
			return Batch{}, err
		}
	}
	for {
		b, err := p.next(ctx, limit)
		if !errors.Is(err, ErrEpochMismatch) || p.epochFixed {
			return b, err
		}
		// What was read may be of either one, and was not given away.
	}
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
	read, state, err := p.read(ctx, limit)
	if err != nil {
		return Batch{}, err
	}
	truncated, err := p.detectTruncation(ctx, &read, state)
	if err != nil {
		return Batch{}, err
	}
	p.skip(truncated)
	p.epochFixed = true
	b := Batch{Epoch: p.epoch, Truncated: truncated.first(), Done: read.reachedTarget}
	for _, m := range read.messages {
		if m.Sequence > p.positionOf(m.Subject) && p.filter.matches(m) {
			b.Messages = append(b.Messages, m)
		}
	}
	p.after = max(p.after, read.upTo)
	b.UpTo = p.after
	if p.pass.next = p.after + 1; read.passEnded {
		p.pass = nil
	}
	return b, nil
}

// begin asks what is new and plans the way to it. When nothing is, the pass has
// no way to go.
func (p *Replay) beginPass(ctx context.Context) error {
	if p.epoch == "" {
		epoch, err := p.r.Epoch(ctx)
		if err != nil {
			return err
		}
		p.epoch = epoch
	}
	s, err := p.r.updates(ctx, p.filter.subjects, p.lowestPosition()+1)
	if err != nil {
		return err
	}
	ps := &pass{subject: p.filter.coveringSubject, upTo: s.UpToSequence, updated: map[string]uint64{}}
	for _, m := range s.Messages {
		known := p.positionOf(m.Subject)
		if m.Sequence <= known || m.Time.Before(p.filter.since) {
			continue
		}
		if len(ps.updated) == 0 || known+1 < ps.next {
			ps.next = known + 1
		}
		ps.updated[m.Subject] = m.Sequence
		ps.target = max(ps.target, m.Sequence)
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

// findFloor looks once where Since is in the stream.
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
	} // else it is gone, or this replica does not have it yet: what is read tells
	return nil
}

// read takes the next messages of the pass, and what the stream holds afterwards:
// asked after the batch, nothing can be dropped unnoticed in between.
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
		if err != nil || state.epoch == read.epoch && state.last >= read.lastSequence() {
			p.emptyReads = 0 // it has come further
			return read, state, err
		}
		p.r.segments.clear() // the stream was made anew, or restored
	}
	if read, err = p.readFiltered(ctx, min(limit, p.batchSize)); err != nil {
		return readResult{}, streamState{}, err
	}
	state, err := p.stateAfter(ctx, read)
	return read, state, err
}

// ended is true when there is nothing to read.
func (ps *pass) ended() bool { return ps.next > ps.target || len(ps.updated) == 0 }

// alone reads the next messages of the pass with a filter.
func (p *Replay) readFiltered(ctx context.Context, limit int) (readResult, error) {
	ps := p.pass
	if gap := ps.target - ps.next + 1; gap < uint64(limit) {
		limit = int(gap)
	}
	pg, err := p.readFrom(ctx, ps.next, limit)
	if err != nil {
		return readResult{}, err
	}
	switch {
	case pg.took > slowRead:
		p.batchSize = max(p.batchSize/2, minBatchSize)
	case pg.took < fastRead:
		p.batchSize = min(p.batchSize*2, MaxBatch)
	}
	read := readResult{messages: pg.messages, upTo: p.after}
	for i, m := range pg.messages {
		if m.Sequence > ps.upTo {
			read.messages, read.reachedTarget = pg.messages[:i], true
			break
		}
		read.upTo = m.Sequence
		read.reachedTarget = m.Sequence >= ps.target
	}
	switch {
	case read.reachedTarget:
		read.passEnded, read.upTo = true, ps.upTo
	case pg.pending == 0:
		read.passEnded = true // the target is gone, or this replica does not have it yet
	}
	if len(read.messages) > 0 && !pg.merged {
		read.oldest = &read.messages[0]
	}
	if len(pg.messages) > 0 {
		p.emptyReads = 0
		return read, nil
	}
	if p.emptyReads++; p.emptyReads >= maxEmptyReads {
		p.emptyReads, p.pass = 0, nil
		return readResult{}, ErrReadFailed
	}
	return read, nil
}

// known is up to where the subject's messages are known.
func (p *Replay) positionOf(subject string) uint64 { return max(p.after, p.seen[subject]) }

// lowest is the lowest position of what is wanted.
func (p *Replay) lowestPosition() uint64 {
	if p.filter.categories == nil {
		return p.after // a subject that is not in seen counts from there
	}
	lowest := p.positionOf(p.filter.subjects[0])
	for _, subject := range p.filter.subjects[1:] {
		lowest = min(lowest, p.positionOf(subject))
	}
	return lowest
}
