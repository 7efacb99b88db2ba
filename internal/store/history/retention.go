package history

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"
)

// streamInfo is the subject on which the stream STATUS tells about itself.
const streamInfoSubject = "$JS.API.STREAM.INFO.STATUS"

// retained is what the stream holds at one moment.
type streamState struct {
	epoch         string
	messages      uint64
	bytes         uint64
	first         uint64 // one above last when there is no message
	firstTime     time.Time
	last          uint64
	lastTime      time.Time
	maxPerSubject int64             // ≤ 0: no limit
	counts        map[string]uint64 // messages of each subject asked for
	leaderless    bool              // a replica says it, which may have less than the last leader had
}

// infoRequest is a STREAM.INFO request.
type infoRequest struct {
	SubjectsFilter string `json:"subjects_filter,omitempty"`
}

// infoAnswer is what is read of a STREAM.INFO answer.
type infoReply struct {
	Error *struct {
		Description string `json:"description"`
	} `json:"error"`
	Created time.Time `json:"created"`
	Cluster *struct {
		Leader string `json:"leader"`
	} `json:"cluster"` // nil for a server alone
	Config struct {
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

// State is what the stream says of itself at one moment.
type State struct {
	// Epoch names its life, see Batch.
	Epoch string
	// First is the first sequence that it has, one above Last when it has none; Last
	// is the last one that it gave.
	First, Last uint64
	// PerSubject is how many messages of one subject it keeps; ≤ 0: no limit.
	PerSubject int
}

// State asks for the stream's state.
func (r *Reader) State(ctx context.Context) (State, error) {
	state, err := r.streamState(ctx, "")
	return State{Epoch: state.epoch, First: state.first, Last: state.last, PerSubject: int(state.maxPerSubject)}, err
}

// retained asks what is stored, with the counts of the subjects that match; of
// none for "".
func (r *Reader) streamState(ctx context.Context, subjects string) (streamState, error) {
	body, err := json.Marshal(infoRequest{subjects})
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
	epoch := EpochOf(a.Created, a.Config.Metadata)
	r.epoch.set(epoch)
	state := streamState{
		epoch:    epoch,
		messages: a.State.Messages, bytes: a.State.Bytes,
		first: max(a.State.FirstSeq, 1), firstTime: a.State.FirstTime,
		last: a.State.LastSeq, lastTime: a.State.LastTime,
		maxPerSubject: a.Config.MaxPerSubject,
		counts:        a.State.Subjects,
		leaderless:    a.Cluster != nil && a.Cluster.Leader == "",
	}
	r.segments.observeState(state)
	r.onSequence(state.last)
	return state, nil
}

// droppedBefore is up to when what was dropped from the stream's beginning was
// stored, at the latest.
func (s streamState) droppedBefore() time.Time {
	if s.messages == 0 {
		return s.lastTime
	}
	return s.firstTime
}

// full is true when the subject holds as many messages as it may: the oldest
// make room for new ones.
func (s streamState) full(subject string) bool {
	return s.maxPerSubject > 0 && s.counts[subject] >= uint64(s.maxPerSubject)
}
