package externalstream

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/status"
)

// A conversation that the directory cannot look up waits alone. Its messages stay in their stream, and
// are fetched from there when a lookup has succeeded. This file carries out what decideWaiting decides.

const (
	// maxWaiting bounds the bookmark. With more waiting conversations, the whole stream waits.
	maxWaiting = 1024
	// The next lookup follows after a quarter of the time that its conversation has waited, within these limits.
	minLookupDelay = 100 * time.Millisecond
	maxLookupDelay = 10 * time.Second
	// maxCatchUpTime is how long one conversation's messages are fetched while all others wait.
	maxCatchUpTime = 100 * time.Millisecond
	// maxKnownSequences bounds deferredRange.known.
	maxKnownSequences = 8192
)

var (
	errGivenUp = status.ErrUnavailable.Withf("the directory keeps failing for this conversation, whose messages would stop the external stream")
	errMissing = status.ErrUnavailable.Withf("messages of its conversation were lost while the directory failed for it")
)

// deferredRange is the part of the stream whose messages a waiting conversation has yet to apply.
type deferredRange struct {
	// First and Last are sequences of the conversation's messages.
	First uint64 `json:"first"`
	Last  uint64 `json:"last"`
	// Since is when the first was published.
	Since time.Time `json:"since"`
	// IsGivenUp means that its messages are rejected until a lookup succeeds.
	IsGivenUp bool `json:"given_up,omitempty"`
	// Gaps are in order, and none is before First.
	Gaps []gap `json:"gaps,omitempty"`

	known          []uint64 // see cursor.known
	retriedSince   time.Time
	aloneSince     time.Time     // since when every lookup has failed while the directory was up
	failedAloneFor time.Duration // from aloneSince to the last lookup
}

// facts returns those that the range itself knows.
func (d *deferredRange) facts() waitingFacts {
	return waitingFacts{
		isGivenUp:      d.IsGivenUp,
		startsWithGap:  len(d.Gaps) > 0 && d.Gaps[0].Seq == d.First,
		failedAloneFor: d.failedAloneFor,
	}
}

// lookupResult is the outcome of a lookup for a waiting conversation.
type lookupResult struct {
	conversation status.ConversationID
	deferred     *deferredRange
	err          error
	isAlone      bool // the directory fails for this conversation, and answers for others
}

// holdBack keeps the writer from applying a waiting conversation's message.
func (s *session) holdBack(m *message, d *deferredRange) {
	facts := d.facts()
	facts.isDirect = m.isDirect()
	switch decideWaiting(messageArrived, facts) {
	case skipMessage: // the writer skips every direct message
	case rejectMessage:
		s.writer.reject(m, errGivenUp)
	case deferMessage:
		m.isDeferred = true
	}
}

// noteDeferred adds the messages that a batch has deferred to their conversations' ranges.
func (s *session) noteDeferred(ctx context.Context, batch []*message) {
	for _, m := range batch {
		d := s.bookmark.Waiting[m.conversation]
		isInTheWay := d != nil && m.isDirect() && !s.remote.canFetch(m)
		if !m.isDeferred && !isInTheWay {
			continue
		}
		if d == nil {
			s.deps.Logger.Warn("messages of a conversation wait in the external stream until the directory answers for it", "conversation", string(m.conversation))
			d = &deferredRange{First: m.position.seq, Since: m.publishedAt}
			s.bookmark.Waiting[m.conversation] = d
			s.scheduleLookup(ctx, m.conversation, d)
		}
		if m.position.seq <= d.Last { // the stream has been replaced
			d.First = min(d.First, m.position.seq)
			d.Gaps = nil
		}
		facts := d.facts()
		facts.canFetch = s.remote.canFetch(m)
		switch decideWaiting(messageDeferred, facts) {
		case extendRange:
			d.extend(m.position.seq)
		case leaveGap:
			d.extendByGap(s.rejectUnfetchable(m), s.hasRoomForGap())
		}
		if len(d.known) < maxKnownSequences {
			d.known = append(d.known, m.position.seq)
		}
	}
}

// scheduleLookup sends one result to s.lookups. Each range has one lookup at a time.
func (s *session) scheduleLookup(ctx context.Context, c status.ConversationID, d *deferredRange) {
	d.retriedSince = cmp.Or(d.retriedSince, time.Now())
	delay := min(max(time.Since(d.retriedSince)/4, minLookupDelay), maxLookupDelay)
	go func() { // exits when ctx has ended, and the lookup has timed out
		if !pause.For(ctx.Done(), delay) {
			return
		}
		result := lookupResult{conversation: c, deferred: d}
		if refusal := s.deps.Sink().Admit(ctx, c); refusal != nil && isTemporary(refusal) {
			result.err = refusal
			result.isAlone = s.deps.DirectoryIsUp()
		} else { // nobody else should wait for a fetch that fails
			_, result.err = s.remote.fetch(ctx, query{Seq: math.MaxInt64}) // it finds nothing
		}
		s.report(ctx, result)
	}()
}

func (s *session) report(ctx context.Context, result lookupResult) {
	select {
	case s.lookups <- result:
	case <-ctx.Done():
	}
}

func (s *session) handleLookup(ctx context.Context, result lookupResult) error {
	d := result.deferred
	if s.bookmark.Waiting[result.conversation] != d { // it was forgotten
		return nil
	}
	if result.isAlone {
		d.aloneSince = cmp.Or(d.aloneSince, time.Now())
		d.failedAloneFor = time.Since(d.aloneSince)
	} else {
		d.aloneSince = time.Time{}
		d.failedAloneFor = 0
	}
	facts := d.facts()
	facts.hasLookupFailed = result.err != nil
	switch decideWaiting(lookupEnded, facts) {
	case keepWaiting: // its error leads to the next lookup
	case endWithLoss:
		result.err = s.dropGivenUp(ctx, result.conversation, d)
	case skipGap:
		result.err = s.passGap(ctx, result.conversation, d)
	case fetchRange:
		result.err = s.catchUp(ctx, result.conversation, d)
	}
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case result.err != nil:
		s.writer.OnDelayed(result.err)
		s.scheduleLookup(ctx, result.conversation, d)
	case s.bookmark.Waiting[result.conversation] == d: // the rest follows when others have been served
		s.tasks.Go(func() { s.report(ctx, result) })
	}
	return nil
}

// dropGivenUp ends the wait of a conversation whose messages were rejected.
func (s *session) dropGivenUp(ctx context.Context, id status.ConversationID, d *deferredRange) error {
	d.Gaps = nil
	if err := s.reportLoss(ctx, id); err != nil {
		return err
	}
	s.writer.duplicates.forgetNewest()
	delete(s.bookmark.Waiting, id)
	return s.save(ctx)
}

// catchUp applies the next part of a range, and removes the range at its end.
func (s *session) catchUp(ctx context.Context, id status.ConversationID, d *deferredRange) error {
	d.known = slices.DeleteFunc(d.known, func(seq uint64) bool { return seq < d.First })
	c, err := s.partBeforeGap(ctx, id, d)
	if err != nil {
		return err
	}
	var messages []*message
	for began := time.Now(); !c.isDone() && (len(messages) < 2 || time.Since(began) < maxCatchUpTime); {
		more, err := c.read(ctx)
		if err != nil {
			return err
		}
		messages = append(messages, more...)
	}
	messages = slices.DeleteFunc(messages, func(m *message) bool { return !s.bookmark.Position.covers(m.position) })
	facts := d.facts()
	facts.hasFirstMessage = len(messages) > 0 && messages[0].position.seq == d.First
	if decideWaiting(rangeFetched, facts) == applyAfterLoss {
		if err := s.reportLoss(ctx, id); err != nil {
			return err
		}
	}
	s.writer.duplicates.checkNext(uint64(len(messages)))
	var kept int
	if len(messages) > 0 && !c.isDone() {
		kept = 1 // First must be a message's sequence, so that its loss is noticed
	}
	for len(messages) > kept {
		batch := nextBatch(messages[:len(messages)-kept])
		if err := s.apply(ctx, batch); err != nil {
			return err
		}
		applied := slices.IndexFunc(batch, func(m *message) bool { return m.isDeferred })
		if applied >= 0 {
			d.First = batch[applied].position.seq
			return cmp.Or[error](s.save(ctx), errLookupFailed)
		}
		messages = messages[len(batch):]
		if len(messages) > 0 {
			d.First = messages[0].position.seq
			d.Since = messages[0].publishedAt
			if err := s.save(ctx); err != nil {
				return err
			}
		}
	}
	switch {
	case kept > 0:
	case len(d.Gaps) > 0:
		d.First = d.Gaps[0].Seq
	default:
		delete(s.bookmark.Waiting, id)
	}
	return s.save(ctx)
}

func (s *session) reportLoss(ctx context.Context, id status.ConversationID) error {
	s.deps.Logger.Warn("messages of a conversation were lost while they waited in the external stream; failing its open runs", "conversation", string(id))
	return s.writer.failOpenRuns(ctx, id, errMissing)
}

// mustKeep reports whether an acknowledgement would delete a message of a deferred range.
func (s *session) mustKeep(m *message) bool {
	d := s.bookmark.Waiting[m.conversation]
	if d == nil {
		return false
	}
	facts := d.facts()
	facts.isInRange = m.position.seq >= d.First
	facts.ackDeletes = s.stream.Config.Retention != jetstream.LimitsPolicy
	return decideWaiting(ackDue, facts) == withholdAck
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
			if s.mustKeep(m) && decideWaiting(consumerCongested, s.bookmark.Waiting[m.conversation].facts()) == giveUp {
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

// forgetOldest drops up to a quarter of the ranges, and fails the runs that could complete without them.
func (s *session) forgetOldest(ctx context.Context) error {
	waiting := s.bookmark.Waiting
	var ids []status.ConversationID
	for c, d := range waiting {
		if decideWaiting(tooManyWaiting, d.facts()) == forget {
			ids = append(ids, c)
		}
	}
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
