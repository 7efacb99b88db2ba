package history

import (
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/statuswire/statuswire/status"
)

// A replay infers that the per-subject limit has dropped statuses from the subject being full.
// Deleting some of its statuses would hide that, so a mark in the stream's metadata records it first.
// So would a higher limit. A trimmed conversation has a mark under its wildcard.

const (
	markPrefix = "statuswire.truncated."
	// restoredScope replaces markScope in a stream that is yet to be created from a backup.
	restoredScope = "restored"
)

// TruncationMark says that a subject may have lost statuses before its oldest one.
type TruncationMark struct {
	Oldest uint64    `json:"oldest"`
	Time   time.Time `json:"time"` // no lost status was stored later
}

// AddTruncationMarks writes marks, by subject, into the metadata of a stream that was created at a
// given time and begins at first. It removes those that no longer matter.
func AddTruncationMarks(metadata map[string]string, created time.Time, first uint64, marks map[string]TruncationMark) {
	all := TruncationMarksOf(metadata, created)
	deleteMarks(metadata)
	for _, some := range []map[string]TruncationMark{all, marks} {
		for subject, m := range some {
			if m.Oldest > first && m.Oldest >= all[subject].Oldest {
				metadata[markPrefix+subject] = m.format(markScope(metadata, created))
			}
		}
	}
}

// RestoreTruncationMarks replaces the marks in the metadata for a stream that is restored from a backup.
func RestoreTruncationMarks(metadata map[string]string, marks map[string]TruncationMark) {
	deleteMarks(metadata)
	for subject, m := range marks {
		metadata[markPrefix+subject] = m.format(restoredScope)
	}
}

func deleteMarks(metadata map[string]string) {
	maps.DeleteFunc(metadata, func(key, _ string) bool { return strings.HasPrefix(key, markPrefix) })
}

func (m TruncationMark) format(scope string) string {
	return fmt.Sprintf("%s %d %d", scope, m.Oldest, m.Time.UnixNano())
}

// markScope changes with a restore, after which a mark's sequence may mean something else.
func markScope(metadata map[string]string, created time.Time) string {
	return fmt.Sprintf("%s/%d", EpochOf(created, metadata), created.Unix())
}

// TruncationMarksOf returns the marks of a stream, by subject.
func TruncationMarksOf(metadata map[string]string, created time.Time) (marks map[string]TruncationMark) {
	starts := StartsOf(created, metadata)
	currentScope := markScope(metadata, created)
	for key, value := range metadata {
		subject, ok := strings.CutPrefix(key, markPrefix)
		if !ok {
			continue
		}
		var scope string
		var oldest uint64
		var nanos int64
		if _, err := fmt.Sscan(value, &scope, &oldest, &nanos); err != nil || scope != currentScope && scope != restoredScope {
			continue
		}
		if marks == nil {
			marks = map[string]TruncationMark{}
		}
		at := time.Unix(0, nanos)
		marks[subject] = TruncationMark{min(oldest, starts.Surviving(oldest, at)+1), at}
	}
	return marks
}

// MayLackAfter reports whether the marks of a stream record a loss after a sequence, in a conversation as a whole
// or in one of its subjects that matter.
func MayLackAfter(created time.Time, metadata map[string]string, c status.ConversationID, after uint64, matters func(subject string) bool) bool {
	for subject, m := range TruncationMarksOf(metadata, created) {
		if of, _ := status.ConversationOf(subject); of == c && m.Oldest > after+1 && (isWildcard(subject) || matters(subject)) {
			return true
		}
	}
	return false
}

// TrimsOf returns the marks of a stream's trimmed conversations.
func TrimsOf(created time.Time, metadata map[string]string) map[status.ConversationID]TruncationMark {
	return trimsAmong(TruncationMarksOf(metadata, created))
}

func trimsAmong(marks map[string]TruncationMark) (trims map[status.ConversationID]TruncationMark) {
	for subject, m := range marks {
		c, ok := status.ConversationOf(subject)
		if !ok || !isWildcard(subject) {
			continue
		}
		if trims == nil {
			trims = map[status.ConversationID]TruncationMark{}
		}
		trims[c] = m
	}
	return trims
}

func isWildcard(subject string) bool { return strings.HasSuffix(subject, ".*") }
