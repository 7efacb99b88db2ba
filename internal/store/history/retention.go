package history

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/cluster/leader"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/status"
)

// streamInfoSubject is the STREAM.INFO subject of the STATUS stream.
const streamInfoSubject = "$JS.API.STREAM.INFO.STATUS"

// streamState is the stream's state at one moment.
type streamState struct {
	epoch             string
	starts            *streampos.Starts
	created           time.Time
	messages          uint64
	bytes             uint64
	first             uint64 // last+1 if the stream is empty
	firstTime         time.Time
	last              uint64
	lastTime          time.Time
	maxAge            time.Duration // 0: no limit
	isFilling         bool          // see IsFilling
	isAtLimit         bool          // the next status may remove the oldest
	earlyRemovalUntil time.Time
	maxPerSubject     int64                     // ≤ 0: no limit
	counts            map[string]uint64         // messages per requested subject
	marks             map[string]TruncationMark // by subject
	leaderless        bool                      // reported by a follower, which may be behind the last leader
}

// infoRequest is a STREAM.INFO request.
type infoRequest struct {
	SubjectsFilter string `json:"subjects_filter,omitempty"`
	Offset         int    `json:"offset,omitempty"`
}

// infoReply holds the needed fields of a STREAM.INFO reply.
type infoReply struct {
	Error *struct {
		Description string `json:"description"`
	} `json:"error"`
	Total   int                    `json:"total"` // subjects that match the filter
	Created time.Time              `json:"created"`
	Cluster *jetstream.ClusterInfo `json:"cluster"` // nil on a standalone server
	Config  struct {
		MaxAge        time.Duration     `json:"max_age"`
		MaxBytes      int64             `json:"max_bytes"`
		MaxPerSubject int64             `json:"max_msgs_per_subject"`
		Metadata      map[string]string `json:"metadata"`
	} `json:"config"`
	State struct {
		Messages  uint64            `json:"messages"`
		Bytes     uint64            `json:"bytes"`
		FirstSeq  uint64            `json:"first_seq"`
		FirstTime time.Time         `json:"first_ts"`
		LastSeq   uint64            `json:"last_seq"`
		LastTime  time.Time         `json:"last_ts"`
		Subjects  map[string]uint64 `json:"subjects"`
	} `json:"state"`
}

// State is the stream's state at one moment.
type State struct {
	// Epoch is the current epoch of Starts.
	Epoch  string
	Starts *streampos.Starts
	// Created changes with every restore, even one that keeps the epoch.
	Created time.Time
	// First is the first stored sequence, or Last+1 if the stream is empty. Last is the last
	// assigned sequence.
	First, Last uint64
	// PerSubject is the message limit per subject. Zero or less means no limit.
	PerSubject int
	// Trims has the first sequence of each conversation that was trimmed.
	Trims map[status.ConversationID]TruncationMark
}

// State returns the stream's current state.
func (r *Reader) State(ctx context.Context) (State, error) {
	state, err := r.streamState(ctx, "")
	return State{Epoch: state.epoch, Starts: state.starts, Created: state.created, First: state.first, Last: state.last, PerSubject: int(state.maxPerSubject), Trims: trimsAmong(state.marks)}, err
}

// requestState makes one request, to which any replica may reply.
func (r *Reader) requestState(ctx context.Context, subjects string) (streamState, error) {
	body, err := json.Marshal(infoRequest{SubjectsFilter: subjects})
	if err != nil {
		return streamState{}, fmt.Errorf("read the stream's state: %w", err)
	}
	m, err := roundTrip(ctx, r, r.smallReads, func(ctx context.Context, nc *nats.Conn) (*nats.Msg, error) {
		return nc.RequestWithContext(ctx, streamInfoSubject, body)
	})
	if err != nil {
		return streamState{}, fmt.Errorf("read the stream's state: %w", err)
	}
	var a infoReply
	if err := json.Unmarshal(m.Data, &a); err != nil {
		return streamState{}, fmt.Errorf("read the stream's state: %w: %v", ErrInvalidReply, err)
	}
	if a.Error != nil {
		return streamState{}, fmt.Errorf("read the stream's state: %w: %s", ErrUnavailable, a.Error.Description)
	}
	return streamState{
		epoch:    CurrentEpoch(a.Created, a.Config.Metadata),
		starts:   StartsOf(a.Created, a.Config.Metadata),
		created:  a.Created,
		messages: a.State.Messages, bytes: a.State.Bytes,
		first: max(a.State.FirstSeq, 1), firstTime: a.State.FirstTime,
		last: a.State.LastSeq, lastTime: a.State.LastTime,
		maxAge:            a.Config.MaxAge,
		isFilling:         IsFilling(a.State.Bytes, a.Config.MaxBytes),
		isAtLimit:         IsAtLimit(a.State.Bytes, a.Config.MaxBytes),
		earlyRemovalUntil: EarlyRemovalUntil(a.Config.Metadata),
		maxPerSubject:     a.Config.MaxPerSubject,
		counts:            a.State.Subjects,
		marks:             TruncationMarksOf(a.Config.Metadata, a.Created),
		leaderless:        !leader.Replied(a.Cluster),
	}, nil
}

// instance identifies the stream's contents. Unlike the epoch, it changes with every restore.
func (s streamState) instance() string { return s.epoch + " " + EpochOf(s.created, nil) }

// mayMissRemovals reports whether the replicas that served a read up to newest may have removed more than s shows.
// A follower's state may be behind theirs, and a read does not always reveal that. In a filling store, any status
// that the follower lacks can have removed older ones.
func (s streamState) mayMissRemovals(newest uint64) bool {
	return s.leaderless && (newest > s.last || s.isFilling)
}

// droppedBefore returns an upper bound for the storage time of messages dropped from the start
// of the stream.
func (s streamState) droppedBefore() time.Time {
	if s.messages == 0 {
		return s.lastTime
	}
	return s.firstTime
}

// full reports whether the subject is at its message limit, so that new messages evict its
// oldest.
func (s streamState) full(subject string) bool {
	return s.maxPerSubject > 0 && s.counts[subject] >= uint64(s.maxPerSubject)
}
