package history

import (
	"context"
	"time"

	"github.com/statuswire/statuswire/status"
)

// The stream does not know whose statuses it has dropped from its start. A replay reports that as a gap only
// if there is evidence that the conversation had statuses then. See ADR 0068.

// metadataEarlyRemoval is the key of EarlyRemovalUntil. Its value is in RFC 3339 format.
const metadataEarlyRemoval = "statuswire.early_removal_until"

// largestRecordBytes is the most that the stream counts for one status.
const largestRecordBytes = 73 << 10

// Beginnings returns when a conversation began, or one of its runs if run is not empty. It returns the zero
// time if that is unknown.
type Beginnings func(ctx context.Context, c status.ConversationID, run string) (time.Time, error)

// UseBeginnings spares new conversations the report of older statuses that have expired. Without it, every
// conversation counts as old. Call it before the first read.
func (r *Reader) UseBeginnings(b Beginnings) { r.beginnings = b }

// IsFilling reports whether a stream is so large that its limit of bytes may soon remove statuses.
func IsFilling(bytes uint64, limit int64) bool { return limit > 0 && bytes > uint64(limit)/2 }

// IsAtLimit reports whether the next status may exceed a stream's limit of bytes.
func IsAtLimit(bytes uint64, limit int64) bool {
	return limit > 0 && bytes+largestRecordBytes > uint64(limit)
}

// EarlyRemovalUntil returns the time up to which statuses may have been removed before the current maximum age.
func EarlyRemovalUntil(metadata map[string]string) time.Time {
	until, _ := time.Parse(time.RFC3339Nano, metadata[metadataEarlyRemoval])
	return until
}

// NoteEarlyRemoval raises EarlyRemovalUntil.
func NoteEarlyRemoval(metadata map[string]string, until time.Time) {
	if until.After(EarlyRemovalUntil(metadata)) {
		metadata[metadataEarlyRemoval] = until.UTC().Format(time.RFC3339Nano)
	}
}

// expiredBefore is like droppedBefore, but leaves out the time in which nothing was published, or only
// statuses that were deleted on request.
func (s streamState) expiredBefore() time.Time {
	byAge := time.Now().Add(-s.maxAge)
	if s.earlyRemovalUntil.After(byAge) {
		byAge = s.earlyRemovalUntil
	}
	if s.maxAge == 0 || s.isFilling || s.droppedBefore().Before(byAge) {
		return s.droppedBefore()
	}
	return byAge
}

// isCutShort reports whether statuses were removed well before their maximum age.
func (s streamState) isCutShort() bool { return time.Since(s.expiredBefore()) < s.maxAge*9/10 }

// reachesBefore reports whether there is evidence that the query had statuses before first, where the stream
// begins.
func (p *Replay) reachesBefore(ctx context.Context, first uint64, state streamState) (bool, error) {
	switch {
	case p.r.beginnings == nil, p.holdsPosition, p.highestPosition() > 0:
		return true, nil
	case p.end < first-1: // the reader pages backward from a status that is gone
		return true, nil
	case p.search != nil && p.search.kept.before() < first-1:
		return true, nil
	}
	for subject, m := range state.marks {
		if p.filter.selects(subject) && !p.isDeletedUpTo(m) {
			return true, nil
		}
	}
	began, err := p.r.beginnings(ctx, p.filter.conversation, p.filter.scope.Run())
	isUnreadable := err != nil // a false alarm is better than no history
	if isUnreadable || !began.IsZero() && began.Before(state.expiredBefore()) {
		return true, nil
	}
	if !state.isAtLimit || p.filter.scope != nil {
		return false, nil
	}
	// The limit of bytes is removing this conversation's statuses right now.
	oldest, _, err := p.r.getOne(ctx, request{Seq: 1, NextFor: ">"})
	c, _ := status.ConversationOf(oldest.Subject)
	return c == p.filter.conversation, err
}

// trimOf returns the mark of the conversation, or a zero mark if it was not trimmed.
func (p *Replay) trimOf(state streamState) TruncationMark {
	m, isTrimmed := state.marks[status.ConversationSubjects(p.filter.conversation)]
	if !isTrimmed || p.isDeletedUpTo(m) {
		return TruncationMark{}
	}
	return m
}

// isDeletedUpTo reports whether a mark belongs to a deleted conversation with the same id.
func (p *Replay) isDeletedUpTo(m TruncationMark) bool {
	return p.r.isHidden(Message{Subject: status.ConversationSubjects(p.filter.conversation), Sequence: m.Oldest - 1, Time: m.Time})
}
