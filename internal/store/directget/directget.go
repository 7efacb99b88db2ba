// Package directget reads messages from a JetStream stream with the direct get API (ADR-31).
//
// It sends one request and decodes the replies. Any replica may answer, so a result can lag
// behind the leader. Timeouts, retries and paging belong to the callers: history, runs, streams
// and the admin HTTP API.
package directget

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/protocol/inproc"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
)

// SubjectPrefix, followed by a stream's name, is the subject on which that stream answers.
const SubjectPrefix = "$JS.API.DIRECT.GET."

// Request is a direct get request. Without Batch and MultiLast, it asks for a single message.
type Request struct {
	Seq       uint64    `json:"seq,omitempty"`
	StartTime time.Time `json:"start_time,omitzero"` // mutually exclusive with Seq
	NextFor   string    `json:"next_by_subj,omitempty"`
	LastFor   string    `json:"last_by_subj,omitempty"`
	MultiLast []string  `json:"multi_last,omitempty"`
	UpToSeq   uint64    `json:"up_to_seq,omitempty"`
	Batch     int       `json:"batch,omitempty"`
	MaxBytes  int       `json:"max_bytes,omitempty"`
}

// Message is a stored message.
type Message struct {
	Subject  string
	Sequence uint64
	Time     time.Time        // when it was stored
	Header   natsproto.Header // without the headers that direct get adds; nil if there are no others
	Data     []byte
}

// End is what the server reports after the last message of a batch.
type End struct {
	Pending uint64 // matching messages that follow the batch
	UpTo    uint64 // the stream sequence at which MultiLast was evaluated; 0 if nothing matched
}

// ErrBadReply means that a reply does not follow ADR-31.
var ErrBadReply = errors.New("invalid reply from the stream")

// StatusError is an error status from the server, such as 408 Bad Request.
type StatusError struct {
	Code        int
	Description string
}

func (e *StatusError) Error() string {
	return fmt.Sprintf("the stream rejected the request: %d %s", e.Code, e.Description)
}

// Get sends the request and passes each message to visit, in order. It is not an error if nothing
// matches. The error is nats.ErrNoResponders if no server answers for the stream. visit may have
// been called before an error.
func Get(ctx context.Context, nc *nats.Conn, stream string, req Request, visit func(Message)) (End, error) {
	body, err := json.Marshal(req)
	if err != nil {
		return End{}, err
	}
	r := newReply(req)
	sub, err := inproc.Subscribe(nc, nc.NewInbox(), "", inproc.Handler{Message: r.receive})
	if err != nil {
		return End{}, err
	}
	defer sub.Unsubscribe()
	if err := nc.PublishRequest(SubjectPrefix+stream, sub.Subject, body); err != nil {
		return End{}, err
	}
	select {
	case <-r.done:
	case <-ctx.Done():
		r.abort(ctx.Err())
	}
	for _, m := range r.messages {
		visit(m)
	}
	return r.end, r.err
}

// GetVisible is Get without the messages for which hidden is true. If that empties a batch, it reads
// on. A result of MultiLast must be filtered after its last page instead.
func GetVisible(ctx context.Context, nc *nats.Conn, stream string, req Request, hidden func(Message) bool, visit func(Message)) (End, error) {
	for {
		var lastHidden uint64
		visited := false
		end, err := Get(ctx, nc, stream, req, func(m Message) {
			if hidden(m) {
				lastHidden = m.Sequence
				return
			}
			visited = true
			visit(m)
		})
		if err != nil || visited || lastHidden == 0 || end.Pending == 0 {
			return end, err
		}
		req.Seq = lastHidden + 1
		req.StartTime = time.Time{}
	}
}
