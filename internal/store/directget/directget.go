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
	"strconv"
	"time"

	"github.com/nats-io/nats.go"
)

// SubjectPrefix, followed by a stream's name, is the subject on which that stream answers.
const SubjectPrefix = "$JS.API.DIRECT.GET."

// maxSubjects is the most messages that multi_last returns (nats-server 2.15.2).
const maxSubjects = 1024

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
	Time     time.Time   // when it was stored
	Header   nats.Header // without the headers that direct get adds; nil if there are no others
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
	maxMessages := req.Batch
	multi := len(req.MultiLast) > 0
	if multi {
		maxMessages = maxSubjects
	}
	// SubscribeSync would allocate a channel of half a megabyte.
	replies := make(chan *nats.Msg, maxMessages+1)
	sub, err := nc.ChanSubscribe(nc.NewInbox(), replies)
	if err != nil {
		return End{}, err
	}
	defer sub.Unsubscribe()
	if err := nc.PublishRequest(SubjectPrefix+stream, sub.Subject, body); err != nil {
		return End{}, err
	}
	for first := true; first || maxMessages > 0; first = false {
		var reply *nats.Msg
		select {
		case <-ctx.Done():
			return End{}, ctx.Err()
		case reply = <-replies:
		}
		// A publisher can set a Status header too, but only a stored message has a sequence.
		if h := reply.Header; h.Get(headerStatus) != "" && len(reply.Data) == 0 && lastHeader(h, nats.JSSequence) == "" {
			// For multi_last, "404 Message Not Found" means that a match could not be loaded.
			return decodeEnd(h, first && (!multi || h.Get(headerDescription) == "No Results"))
		}
		m, err := decodeMessage(reply)
		if err != nil {
			return End{}, err
		}
		visit(m)
	}
	return End{}, nil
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

const (
	headerPending     = "Nats-Num-Pending"
	headerUpTo        = "Nats-UpTo-Sequence"
	headerStatus      = "Status"
	headerDescription = "Description"
)

// decodeEnd decodes the status that ends a reply. mayBeEmpty accepts 404 as an empty result.
func decodeEnd(h nats.Header, mayBeEmpty bool) (end End, err error) {
	switch code, _ := strconv.Atoi(h.Get(headerStatus)); {
	case code == 204:
		end.Pending, _ = strconv.ParseUint(h.Get(headerPending), 10, 64)
		end.UpTo, _ = strconv.ParseUint(h.Get(headerUpTo), 10, 64)
	case code == 503:
		err = nats.ErrNoResponders
	case code != 404 || !mayBeEmpty:
		err = &StatusError{Code: code, Description: h.Get(headerDescription)}
	}
	return end, err
}

// decodeMessage moves the server's headers from the reply into the fields of a Message.
func decodeMessage(reply *nats.Msg) (m Message, err error) {
	h := reply.Header
	m = Message{Subject: lastHeader(h, nats.JSSubject), Data: reply.Data}
	if m.Sequence, err = strconv.ParseUint(lastHeader(h, nats.JSSequence), 10, 64); err != nil {
		return Message{}, fmt.Errorf("%w: sequence: %v", ErrBadReply, err)
	}
	if m.Time, err = time.Parse(time.RFC3339Nano, lastHeader(h, nats.JSTimeStamp)); err != nil {
		return Message{}, fmt.Errorf("%w: timestamp of message %d: %v", ErrBadReply, m.Sequence, err)
	}
	if m.Subject == "" {
		return Message{}, fmt.Errorf("%w: message %d has no subject", ErrBadReply, m.Sequence)
	}
	for _, name := range []string{nats.JSStream, nats.JSSubject, nats.JSSequence, nats.JSTimeStamp, nats.JSLastSequence, headerPending} {
		delete(h, name)
	}
	if len(h) > 0 {
		m.Header = h
	}
	return m, nil
}

// lastHeader returns the last value of a header. The server appends its headers after the publisher's
// (nats-server 2.15.2), so only the last value can be trusted.
func lastHeader(h nats.Header, name string) string {
	if v := h[name]; len(v) > 0 {
		return v[len(v)-1]
	}
	return ""
}
