// Package cutoff keeps a deleted conversation's statuses and runs from the next conversation with its
// id, even if the store brings them back. Up to 2.15.3, nats-server left a purged block on disk
// without tombstones if it held those of other blocks. Its messages return after any later crash,
// also under 2.15.4.
//
// Before a purge, the directory stores a Cutoff with the id. Readers skip what it covers (Lookup.Hides),
// and each node purges that again when it has loaded its store (Engine.PurgeLeftovers). See ADR 0039.
package cutoff

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/store/directget"
	"github.com/statuswire/statuswire/status"
)

// Cutoff is where the messages of an id's deleted conversations end. The zero value covers nothing.
//
// A message is covered only if neither its sequence nor its time is later. Sequences recur after a
// restore or a power cut, and the clocks of a cluster differ.
type Cutoff struct {
	Statuses, Runs uint64 // sequences of STATUS and RUNS
	Time           time.Time
	// Earlier makes it cover the hidden periods too. It is not stored, and nil for everything that deletes.
	Earlier *Periods
}

// String returns the stored form.
func (c Cutoff) String() string {
	if c.Time.Unix() <= 0 {
		return "0 0 0"
	}
	return fmt.Sprintf("%d %d %d", c.Statuses, c.Runs, c.Time.UnixNano())
}

// Parse reads the stored form, and ignores further fields. A damaged cutoff covers nothing.
func Parse(text string) Cutoff {
	fields := strings.Fields(text)
	if len(fields) < 3 {
		return Cutoff{}
	}
	statuses, statusesErr := strconv.ParseUint(fields[0], 10, 64)
	runs, runsErr := strconv.ParseUint(fields[1], 10, 64)
	nanos, timeErr := strconv.ParseInt(fields[2], 10, 64)
	if statusesErr != nil || runsErr != nil || timeErr != nil {
		return Cutoff{}
	}
	if statuses == math.MaxUint64 { // release 0.6 made it from the conversation's created, which users can set
		return Cutoff{}
	}
	return Cutoff{Statuses: statuses, Runs: runs, Time: time.Unix(0, nanos)}
}

// Stream is a stream whose subjects have a conversation's id as their second token.
type Stream string

// The streams that hold a conversation's data.
const (
	Statuses Stream = "STATUS"
	Runs     Stream = "RUNS"
)

// SubjectsOf returns the filter for a conversation's messages.
func (s Stream) SubjectsOf(c status.ConversationID) string {
	if s == Runs {
		return "run." + string(c) + ".*.*"
	}
	return status.ConversationSubjects(c)
}

// Covers reports whether a message with this sequence and storage time precedes the cutoff.
func (c Cutoff) Covers(s Stream, seq uint64, stored time.Time) bool {
	last := c.Statuses
	if s == Runs {
		last = c.Runs
	}
	if seq <= last && !stored.After(c.Time) {
		return true
	}
	return c.Earlier.hides(func(p Period) bool { return p.End.Covers(s, seq, stored) })
}

// LastStatus returns the sequence up to which the conversation's statuses are deleted. It leaves out the
// sequences that the stream has used again since.
func (c Cutoff) LastStatus(starts *streampos.Starts) uint64 {
	return starts.Surviving(c.Statuses, c.Time)
}

// MissedAt returns LastStatus if a client that resumes at p may not know of the deletion, and otherwise
// 0. A client that has received a later status knows, and one without a position has nothing to drop.
func (c Cutoff) MissedAt(p streampos.Position, starts *streampos.Starts) uint64 {
	hasPosition := p.Epoch != "" || p.Highest() > 0
	isReset := p.Epoch != "" && starts != nil && !starts.Accepts(p.Epoch, p.Highest())
	if !hasPosition || isReset || p.Highest() > c.Statuses {
		return 0
	}
	return c.LastStatus(starts)
}

// Lookup returns the cutoff of an id without blocking. A nil Lookup knows none.
type Lookup func(status.ConversationID) Cutoff

// Hides reports whether a message belongs to a deleted conversation.
func (l Lookup) Hides(s Stream, m directget.Message) bool {
	if l == nil {
		return false
	}
	_, rest, _ := strings.Cut(m.Subject, ".")
	id, _, _ := strings.Cut(rest, ".")
	return l(status.ConversationID(id)).Covers(s, m.Sequence, m.Time)
}

// HidesStatus is Hides for STATUS.
func (l Lookup) HidesStatus(m directget.Message) bool { return l.Hides(Statuses, m) }
