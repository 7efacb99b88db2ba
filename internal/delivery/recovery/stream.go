package recovery

import (
	"context"
	"errors"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/protocol/streampos"
)

// Repair reads the STATUS stream where the live flow is not enough.
type StreamReader interface {
	// State is the stream's of now, or of a second ago. What is read afterwards may at
	// most be of a later epoch.
	State(ctx context.Context) (StreamState, error)
	// LastSequences returns the newest sequence of each literal subject that
	// matches one of the subjects, and a sequence up to which that is all there is.
	LastSequences(ctx context.Context, subjects ...string) (last map[string]uint64, upTo uint64, err error)
	// Range returns what is stored from the sequence on, of whatever subject, in order,
	// as much as comes at once; nothing at the stream's end.
	Range(ctx context.Context, from uint64) ([]StoredStatus, error)
	// Replay reads what is stored after place on subject, a literal or all of a
	// conversation.
	Replay(subject string, pos streampos.Position) Replay
	// Mend is a Replay that is not to wait behind others: everybody who receives
	// from a topic waits for it.
	RecoverGap(subject string, pos streampos.Position) Replay
}

// StreamState is what the stream says of itself.
type StreamState struct {
	Epoch       string // names its life, "" when that is not known
	First, Last uint64 // the first sequence that it has, and the last one that it gave
	PerSubject  int    // how many statuses of a subject it keeps; ≤ 0: no bound
}

// Replay reads a part of the stream piece by piece. It is used by one goroutine.
type Replay interface {
	// Next returns the next piece. After an error it is not called again.
	// ErrAheadOfStream says that the place is of other data.
	Next(ctx context.Context) (Page, error)
}

// Piece is a part of a replay.
type Page struct {
	Statuses  []StoredStatus // in order; may be none although there are more
	Epoch     string         // what UpTo is of
	UpTo      uint64         // everything wanted up to this sequence was returned
	Truncated uint64         // not 0: something wanted before Statuses was dropped by retention; the first sequence that can be had
	Done      bool           // this is the end; Next then asks for what came since
}

// Stored is a status as the stream keeps it.
type StoredStatus struct {
	Subject  string
	Sequence uint64
	Time     time.Time // when it was stored; zero when that is not known
	Header   nats.Header
	Data     []byte
}

// ErrAheadOfStream is returned by a Replay whose place is above the last sequence
// of the stream, or of another epoch: the place is of other data.
var ErrAheadOfStream = errors.New("position does not belong to the current stream")

// ErrBehind says that the stream's answer is older than what came from it: a replica
// that lags behind has given it.
var ErrReplicaBehind = errors.New("stream replica is behind the statuses already received")
