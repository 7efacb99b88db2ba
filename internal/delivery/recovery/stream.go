package recovery

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/internal/protocol/runscope"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/status"
)

// StreamReader reads the STATUS stream for positions, replays and gap recovery.
type StreamReader interface {
	// State returns the stream state, which may be up to a second old. Later reads never belong
	// to an earlier epoch.
	State(ctx context.Context) (StreamState, error)
	// LastSequences returns the last sequence of each literal subject that matches one of the
	// subjects, and the sequence up to which that result is complete.
	LastSequences(ctx context.Context, subjects ...string) (last map[string]uint64, upTo uint64, err error)
	// Range returns one page of statuses on any subject, in order, starting at sequence from.
	// The page has at most limit statuses, and is empty at the end of the stream.
	Range(ctx context.Context, from uint64, limit int) ([]StoredStatus, error)
	// Replay reads the statuses after pos. subject is a literal subject or the wildcard of one
	// conversation.
	Replay(subject string, pos streampos.Position) Replay
	// RecoverGap is like Replay, but must not queue behind other replays, because all receivers
	// of a topic wait for it.
	RecoverGap(subject string, pos streampos.Position) Replay
	// Search finds the position that lies rewind before pos.
	Search(subject string, pos streampos.Position, rewind Rewind) Search
}

// Rewind selects the newest stored statuses before a position. The zero value selects none.
type Rewind struct {
	Statuses      int
	Categories    []status.Category // of a wildcard, those that count; nil for all
	MinPriority   status.Priority   // statuses of a lower priority do not count
	WithoutDeltas bool              // deltas neither count nor are sent
	Scope         *runscope.Scope   // statuses outside it do not count; nil for all
}

// Selects reports whether a status of the conversation counts.
func (r Rewind) Selects(st StoredStatus) bool {
	category := status.Category(st.Subject[strings.LastIndexByte(st.Subject, '.')+1:])
	switch {
	case r.Categories != nil && !slices.Contains(r.Categories, category):
		return false
	case r.WithoutDeltas && natsproto.IsDelta(st.Header, st.Data):
		return false
	case !r.Scope.Selects(st.Header, st.Data, st.Time):
		return false
	}
	return natsproto.Passes(st.Header, r.MinPriority)
}

// Search finds the statuses of a Rewind, in short steps. It is not safe for concurrent use.
type Search interface {
	// Replay returns them, once Seek is done.
	Replay
	// InMemory reports whether Next has statuses that the search has kept.
	InMemory() bool
	// Seek makes one step. Its errors are those of Replay.Next.
	Seek(ctx context.Context) (done bool, err error)
	// Start returns the position before the statuses, once Seek is done.
	Start() streampos.Position
	// HasOlder reports whether the Rewind would select statuses before Start, if it were longer.
	HasOlder() bool
}

// StreamState is the state that the stream reports.
type StreamState struct {
	Epoch       string            // names the current start; empty if unknown
	Starts      *streampos.Starts // nil if unknown
	First, Last uint64            // first retained and last assigned sequence
	PerSubject  int               // maximum statuses retained per subject; ≤ 0 means unlimited

	// Created changes with every restore from a backup, even one that keeps the epoch.
	Created time.Time
	// Trimmed has the first sequence of each conversation that has lost statuses out of turn.
	Trimmed map[status.ConversationID]uint64
}

// FirstOf returns the sequence from which the stream retains the conversation of a subject.
func (s StreamState) FirstOf(subject string) uint64 {
	if len(s.Trimmed) == 0 {
		return s.First
	}
	c, _ := status.ConversationOf(subject)
	return max(s.First, s.Trimmed[c])
}

// Replay reads a range of the stream page by page. It is not safe for concurrent use.
type Replay interface {
	// Next returns the next page. It must not be called again after an error. ErrAheadOfStream
	// means that the position does not belong to the current stream.
	Next(ctx context.Context) (Page, error)
}

// Page is the result of one read of a Replay.
type Page struct {
	Statuses  []StoredStatus // in order; may be empty even if more follow
	Epoch     string         // epoch of UpTo
	UpTo      uint64         // all matching statuses up to this sequence have been returned
	Truncated uint64         // first retained sequence if retention removed statuses before these; otherwise 0
	Done      bool           // end of the stream; a further Next returns newer statuses
}

// StoredStatus is a status as it is stored in the stream.
type StoredStatus struct {
	Subject  string
	Sequence uint64
	Time     time.Time // when it was stored; zero if unknown
	Header   natsproto.Header
	Data     []byte
}

// Span holds all statuses of a subject in a range of sequences, in order.
type Span struct {
	Epoch       string
	After, UpTo uint64
	Messages    []StoredStatus
	IsAll       bool // the stream has no earlier ones
}

// ErrAheadOfStream is returned by a Replay whose position is above the stream's last sequence
// or is rejected by the list of starts.
var ErrAheadOfStream = errors.New("position does not belong to the current stream")

// ErrReplicaBehind means that a read was served by a replica that lacks statuses which this
// node has already received.
var ErrReplicaBehind = errors.New("stream replica is behind the statuses already received")
