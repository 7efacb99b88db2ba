package externalstream

import (
	"cmp"
	"context"
	"errors"
	"math"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/status"
)

// The consumer and this server's data can disagree. A deleted consumer is behind, and the bookmark makes
// the reader skip what it repeats. After a restore the consumer is ahead, and the reader fetches the
// difference without it. Those messages can be too large for a leaf node (leaf.go), but Statuswire's user
// need not be allowed to delete or reset the consumer, and an update cannot move it back.

// loadBookmark also reports whether the bookmark has just been restored, and whether it had to be begun.
func (s *session) loadBookmark(ctx context.Context) (isRestored, isNew bool, err error) {
	if s.bookmark, isRestored, err = s.bookmarks.load(ctx); err != nil {
		return false, false, err
	}
	isNew = s.bookmark.Subjects == ""
	if s.bookmark.Subjects != s.opts.Prefix.Subjects() || s.bookmark.Position.stream != s.opts.Stream {
		isRestored = isRestored && isNew // otherwise the settings have changed
		s.bookmark = bookmark{Subjects: s.opts.Prefix.Subjects(), Position: position{stream: s.opts.Stream}}
	}
	if s.bookmark.Waiting == nil {
		s.bookmark.Waiting = map[status.ConversationID]*deferredRange{}
	}
	return isRestored, isNew, nil
}

// firstUnread returns where a new consumer may start, or 0 for the beginning. The stream must still
// have the bookmark's message, because another stream's sequences mean nothing.
func (s *session) firstUnread(ctx context.Context) uint64 {
	at := s.bookmark.Position
	if at.seq == 0 || s.remote.mayCrossLeaf() {
		return 0
	}
	if m, err := s.remote.fetch(ctx, query{Seq: at.seq}); err != nil || m == nil || m.position != at {
		return 0
	}
	return at.seq + 1
}

// reconcile sets the bookmark from which to continue, as decideResume says.
func (s *session) reconcile(ctx context.Context, info *jetstream.ConsumerInfo, isRestored, isNew bool) error {
	b := &s.bookmark
	acknowledged := position{s.opts.Stream, acknowledgedUpTo(info), cmp.Or(info.TimeStamp, time.Now()).UnixNano()}
	facts := resumeFacts{
		isNew:                isNew,
		isRestored:           isRestored,
		isReplaying:          b.ReplayTo > 0,
		bookmarkSeq:          b.Position.seq,
		bookmarkDelivery:     b.Delivery,
		acknowledgedSeq:      acknowledged.seq,
		acknowledgedDelivery: info.AckFloor.Consumer,
		hasDelivered:         info.Delivered.Consumer > 0,
		hasChosenStart:       hasChosenStart(info.Config),
	}
	for { // each missing fact is needed at most once
		switch decideResume(facts) {
		case needsHeaders:
			if err := s.advanceToStoredStatuses(ctx, math.MaxUint64); err != nil {
				return err
			}
			facts.hasReadHeaders = true
			facts.bookmarkSeq = b.Position.seq
		case needsSearch:
			hasFound, err := s.hasMessagesUpTo(ctx, acknowledged.seq)
			if err != nil {
				return err
			}
			facts.hasSearched = true
			facts.hasFoundMessage = hasFound
		case continueAtBookmark:
			return nil
		case skipToConsumer:
			b.Position = acknowledged
			return nil
		case replayFromBookmark:
			b.ReplayTo = info.Delivered.Stream
			return nil
		case replayFromHeaders:
			b.ReplayTo = info.Delivered.Stream
			return s.advanceToStoredStatuses(ctx, acknowledged.seq)
		case finishReplay:
			b.ReplayTo = min(b.ReplayTo, info.Delivered.Stream) // a new consumer delivers the rest
			return nil
		}
	}
}

// hasMessagesUpTo reports whether more than other subjects lie between the bookmark and a sequence. A
// user who may not fetch messages can still read the stream.
func (s *session) hasMessagesUpTo(ctx context.Context, seq uint64) (bool, error) {
	m, err := s.remote.fetch(ctx, query{Seq: s.bookmark.Position.seq + 1, Next: s.opts.Prefix.Subjects()})
	if denial := s.remote.nc.LastError(); err != nil && errors.Is(denial, nats.ErrPermissionViolation) && strings.Contains(denial.Error(), "MSG.GET") {
		return false, nil
	}
	return m != nil && m.position.seq <= seq, err
}

// advanceToStoredStatuses moves the bookmark to the newest position in STATUS, but not past a sequence.
func (s *session) advanceToStoredStatuses(ctx context.Context, limit uint64) error {
	if s.stream.State.LastSeq == 0 {
		return nil
	}
	return s.store.RecentHeaders(ctx, ingest.HeaderSource, func(header string) {
		stored := parsePosition(header)
		stored.seq = min(stored.seq, limit)
		if stored.stream == s.opts.Stream && stored.unixNano >= s.bookmark.Position.unixNano {
			s.bookmark.Position = stored
		}
	})
}

// replay applies the messages that the consumer has passed, and this server's data lacks.
func (s *session) replay(ctx context.Context) error {
	b := &s.bookmark
	c := cursor{remote: s.remote, subjects: s.opts.Prefix.Subjects(), next: b.Position.seq + 1, last: b.ReplayTo}
	if b.Position.unixNano < s.stream.Created.UnixNano() { // it may be of an earlier stream with this name
		c.next = 1
	}
	if !c.isDone() {
		s.deps.Logger.Info("reading the external stream again from the position of the restored data", "stream", s.opts.Stream, "from", c.next, "to", c.last)
	}
	if !c.isDone() && (s.stream.State.FirstSeq > c.next || s.stream.Config.Retention != jetstream.LimitsPolicy) {
		s.deps.Logger.Warn("the external stream may have discarded messages that the restored data lacks", "stream", s.opts.Stream, "from", c.next, "to", c.last)
	}
	s.progress.reach(c.next - 1)
	for !c.isDone() {
		messages, err := c.read(ctx)
		if err != nil {
			return err
		}
		s.writer.duplicates.checkMore(uint64(len(messages))) // a backup's statuses are newer than its bookmark
		for len(messages) > 0 {
			batch := nextBatch(messages)
			if err := s.advance(ctx, batch); err != nil {
				return err
			}
			s.progress.reach(batch[len(batch)-1].position.seq)
			messages = messages[len(batch):]
		}
	}
	b.ReplayTo = 0
	return s.save(ctx)
}
