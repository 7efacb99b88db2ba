package externalstream

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/status"
)

// A conversation that the directory cannot look up waits alone. Its messages stay in their stream, and
// are fetched from there when a lookup has succeeded.

const (
	// maxWaiting bounds the bookmark. With more waiting conversations, the whole stream waits.
	maxWaiting = 1024
	// giveUpAfter is how long a conversation must have failed alone before it is given up for the others.
	giveUpAfter = 10 * time.Second
	// A probe waits for a quarter of the time that its conversation has waited, within these limits.
	minProbeDelay = 100 * time.Millisecond
	maxProbeDelay = 10 * time.Second
	// catchUpTurn is how long one conversation's messages are fetched before others have their turn.
	catchUpTurn = 100 * time.Millisecond
	// maxKnownSequences bounds backlog.known.
	maxKnownSequences = 8192
)

var (
	errGivenUp = status.ErrUnavailable.Withf("the directory keeps failing for this conversation, whose messages would stop the external stream")
	errMissing = status.ErrUnavailable.Withf("messages of its conversation were lost while the directory failed for it")
)

// backlog is the part of the stream that one conversation has missed.
type backlog struct {
	// First and Last are sequences of the conversation's messages.
	First uint64 `json:"first"`
	Last  uint64 `json:"last"`
	// Since is when the first was published.
	Since time.Time `json:"since"`
	// IsGivenUp means that its messages are rejected until a lookup succeeds.
	IsGivenUp bool `json:"given_up,omitempty"`
	// Gaps are in order, and none is before First.
	Gaps []gap `json:"gaps,omitempty"`

	known       []uint64 // see cursor.known
	probedSince time.Time
	aloneSince  time.Time // since when every probe has failed while the directory was up
	isHopeless  bool      // that has lasted for giveUpAfter
}

// probe is the outcome of a lookup for a waiting conversation.
type probe struct {
	conversation status.ConversationID
	backlog      *backlog
	err          error
	isAlone      bool // the directory fails for this conversation, and answers for others
}

// noteSetAside adds the messages that a round has set aside to their conversations' backlogs.
func (s *session) noteSetAside(ctx context.Context, round []*message) {
	for _, m := range round {
		b := s.bookmark.Waiting[m.conversation]
		isInTheWay := b != nil && m.isDirect() && !s.remote.canFetch(m)
		if !m.isSetAside && !isInTheWay {
			continue
		}
		if b == nil {
			s.deps.Logger.Warn("messages of a conversation wait in the external stream until the directory answers for it", "conversation", string(m.conversation))
			b = &backlog{First: m.position.seq, Since: m.publishedAt}
			s.bookmark.Waiting[m.conversation] = b
			s.startProbe(ctx, m.conversation, b)
		}
		if m.position.seq <= b.Last { // the stream has been replaced
			b.First = min(b.First, m.position.seq)
			b.Gaps = nil
		}
		if s.remote.canFetch(m) {
			b.extend(m.position.seq)
		} else {
			b.extendByGap(s.rejectUnfetchable(m), s.hasRoomForGap())
		}
		if len(b.known) < maxKnownSequences {
			b.known = append(b.known, m.position.seq)
		}
	}
}

// startProbe sends one result to s.probes. Each backlog has one probe at a time.
func (s *session) startProbe(ctx context.Context, c status.ConversationID, b *backlog) {
	b.probedSince = cmp.Or(b.probedSince, time.Now())
	delay := min(max(time.Since(b.probedSince)/4, minProbeDelay), maxProbeDelay)
	go func() { // exits when ctx has ended, and the lookup has timed out
		if !pause.For(ctx.Done(), delay) {
			return
		}
		p := probe{conversation: c, backlog: b}
		if refusal := s.deps.Sink().Admit(ctx, c); refusal != nil && isTemporary(refusal) {
			p.err = refusal
			p.isAlone = s.deps.DirectoryIsUp()
		} else { // nobody else should wait for a fetch that fails
			_, p.err = s.remote.fetch(ctx, query{Seq: math.MaxInt64}) // it finds nothing
		}
		s.report(ctx, p)
	}()
}

func (s *session) report(ctx context.Context, p probe) {
	select {
	case s.probes <- p:
	case <-ctx.Done():
	}
}

func (s *session) handleProbe(ctx context.Context, p probe) error {
	b := p.backlog
	if s.bookmark.Waiting[p.conversation] != b { // it was forgotten
		return nil
	}
	if p.isAlone {
		b.aloneSince = cmp.Or(b.aloneSince, time.Now())
	} else {
		b.aloneSince = time.Time{}
	}
	b.isHopeless = p.isAlone && time.Since(b.aloneSince) >= giveUpAfter
	if p.err == nil {
		p.err = s.catchUp(ctx, p.conversation, b)
	}
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case p.err != nil:
		s.writer.OnDelayed(p.err)
		s.startProbe(ctx, p.conversation, b)
	case s.bookmark.Waiting[p.conversation] == b: // its turn has ended
		s.tasks.Go(func() { s.report(ctx, p) })
	}
	return nil
}

// catchUp applies the next part of a backlog, and removes the backlog at its end.
func (s *session) catchUp(ctx context.Context, id status.ConversationID, b *backlog) error {
	if b.IsGivenUp {
		b.Gaps = nil
	}
	if len(b.Gaps) > 0 && b.Gaps[0].Seq == b.First {
		return s.passGap(ctx, id, b)
	}
	b.known = slices.DeleteFunc(b.known, func(seq uint64) bool { return seq < b.First })
	c, err := s.partBeforeGap(ctx, id, b)
	if err != nil {
		return err
	}
	var messages []*message
	for began := time.Now(); !b.IsGivenUp && !c.isDone() && (len(messages) < 2 || time.Since(began) < catchUpTurn); {
		more, err := c.read(ctx)
		if err != nil {
			return err
		}
		messages = append(messages, more...)
	}
	messages = slices.DeleteFunc(messages, func(m *message) bool { return !s.bookmark.Position.covers(m.position) })
	if len(messages) == 0 || messages[0].position.seq != b.First { // it was given up, or their stream's limits have applied
		if err := s.reportLoss(ctx, id); err != nil {
			return err
		}
	}
	s.writer.duplicates.suspect(uint64(len(messages)))
	var kept int
	if len(messages) > 0 && !c.isDone() {
		kept = 1 // First must be a message's sequence, so that its loss is noticed
	}
	for len(messages) > kept {
		round := nextRound(messages[:len(messages)-kept])
		if err := s.apply(ctx, round); err != nil {
			return err
		}
		applied := slices.IndexFunc(round, func(m *message) bool { return m.isSetAside })
		if applied >= 0 {
			b.First = round[applied].position.seq
			return cmp.Or[error](s.save(ctx), errLookupFailed)
		}
		messages = messages[len(round):]
		if len(messages) > 0 {
			b.First = messages[0].position.seq
			b.Since = messages[0].publishedAt
			if err := s.save(ctx); err != nil {
				return err
			}
		}
	}
	switch {
	case kept > 0:
	case len(b.Gaps) > 0:
		b.First = b.Gaps[0].Seq
	default:
		delete(s.bookmark.Waiting, id)
	}
	return s.save(ctx)
}

func (s *session) reportLoss(ctx context.Context, id status.ConversationID) error {
	s.deps.Logger.Warn("messages of a conversation were lost while they waited in the external stream; failing its open runs", "conversation", string(id))
	return s.writer.failOpenRuns(ctx, id, errMissing)
}

// mustKeep reports whether an acknowledgement would delete a message of a backlog.
func (s *session) mustKeep(m *message) bool {
	b := s.bookmark.Waiting[m.conversation]
	return b != nil && !b.IsGivenUp && m.position.seq >= b.First && s.stream.Config.Retention != jetstream.LimitsPolicy
}

// relieve gives up conversations that fail alone, if they would otherwise stop the others. While the
// whole directory fails, it gives up none.
func (s *session) relieve(ctx context.Context, source *consumer) error {
	if len(s.bookmark.Waiting) >= maxWaiting {
		if err := s.forgetOldest(ctx); err != nil {
			return err
		}
	}
	for source.acknowledge(s.mustKeep); source.isCongested(); source.acknowledge(s.mustKeep) {
		counts := map[status.ConversationID]int{}
		var largest status.ConversationID
		for _, m := range source.held {
			if s.mustKeep(m) && s.bookmark.Waiting[m.conversation].isHopeless {
				counts[m.conversation]++
				if counts[m.conversation] > counts[largest] {
					largest = m.conversation
				}
			}
		}
		if largest == "" {
			return nil
		}
		for _, m := range source.held {
			if m.conversation == largest && s.mustKeep(m) {
				s.writer.reject(m, errGivenUp)
				s.rejected.Add(1)
			}
		}
		s.bookmark.Waiting[largest].IsGivenUp = true
		if err := s.save(ctx); err != nil {
			return err
		}
	}
	return nil
}

// forgetOldest drops up to a quarter of the backlogs, and fails the runs that could complete without them.
func (s *session) forgetOldest(ctx context.Context) error {
	waiting := s.bookmark.Waiting
	ids := slices.DeleteFunc(slices.Collect(maps.Keys(waiting)), func(c status.ConversationID) bool { return !waiting[c].isHopeless })
	if len(ids) == 0 {
		return nil
	}
	slices.SortFunc(ids, func(a, b status.ConversationID) int { return cmp.Compare(waiting[a].Last, waiting[b].Last) })
	operator := &writer{Deps: s.deps, Link: s.writer.Link, confirm: s.bookmarks.confirm}
	operator.Request = s.requestAsOperator
	for _, c := range ids[:min(len(ids), maxWaiting/4)] {
		if err := operator.retry(ctx, func() error { return operator.failOpenRuns(ctx, c, errMissing) }); err != nil {
			return err
		}
		s.deps.Logger.Warn("skipped a conversation's messages in the external stream, because the directory fails for too many conversations",
			"conversation", string(c), "from", waiting[c].First, "to", waiting[c].Last)
		s.rejected.Add(1)
		delete(waiting, c)
	}
	return s.save(ctx)
}

// requestAsOperator is Link.Request for a list or an end. Unlike a service, an operator needs no lookup.
func (s *session) requestAsOperator(ctx context.Context, c status.ConversationID, body []byte) []byte {
	execute := s.store.Inspect
	if operationOf(body) == runop.End {
		execute = s.store.End
	}
	reply, refusal := execute(ctx, c, body)
	if refusal != nil {
		return refusal.Response()
	}
	return reply
}
