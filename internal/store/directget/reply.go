package directget

import (
	"fmt"
	"strconv"
	"sync"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/protocol/inproc"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
)

const (
	headerPending     = "Nats-Num-Pending"
	headerUpTo        = "Nats-UpTo-Sequence"
	headerStatus      = "Status"
	headerDescription = "Description"
)

// reply collects the messages that the server sends for one request.
type reply struct {
	isMulti, isSingle bool
	done              chan struct{} // closed when the fields below are final

	mu       sync.Mutex // guards the fields below
	isDone   bool
	messages []Message
	end      End
	err      error
}

func newReply(req Request) *reply {
	isMulti := len(req.MultiLast) > 0
	return &reply{isMulti: isMulti, isSingle: !isMulti && req.Batch == 0, done: make(chan struct{})}
}

// receive runs in the connection's read loop.
func (r *reply) receive(raw *inproc.Msg) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.isDone {
		return
	}
	h, _ := natsproto.ParseHeader(raw.Header) // decodeMessage rejects a malformed one
	// A publisher can set a Status header too, but only a stored message has a sequence.
	if len(raw.Data) == 0 && h.Get(headerStatus) != "" && h.Get(nats.JSSequence) == "" {
		// For multi_last, "404 Message Not Found" means that a match could not be loaded.
		mayBeEmpty := len(r.messages) == 0 && (!r.isMulti || h.Get(headerDescription) == "No Results")
		r.finishLocked(decodeEnd(h, mayBeEmpty))
		return
	}
	m, err := decodeMessage(h, raw.Data, r.lastSubjectLocked())
	if err != nil {
		r.finishLocked(End{}, err)
		return
	}
	r.messages = append(r.messages, m)
	if r.isSingle {
		r.finishLocked(End{}, nil)
	}
}

func (r *reply) lastSubjectLocked() string {
	if len(r.messages) == 0 {
		return ""
	}
	return r.messages[len(r.messages)-1].Subject
}

// abort ends a reply that is still incomplete.
func (r *reply) abort(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.isDone {
		r.finishLocked(End{}, err)
	}
}

func (r *reply) finishLocked(end End, err error) {
	r.isDone = true
	r.end = end
	r.err = err
	close(r.done)
}

// decodeEnd decodes the status that ends a reply. mayBeEmpty accepts 404 as an empty result.
func decodeEnd(h natsproto.Header, mayBeEmpty bool) (end End, err error) {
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

// decodeMessage copies a message, and moves the server's headers into its fields. The server appends
// its headers after the publisher's (nats-server 2.15.2), so only the last value of each counts.
// likelySubject saves an allocation if it is the message's.
func decodeMessage(h natsproto.Header, data []byte, likelySubject string) (m Message, err error) {
	var subject, sequence, stored []byte
	var buf [384]byte
	kept := natsproto.Header(buf[:0])
	for name, value := range h.All() {
		switch string(name) {
		case nats.JSSubject:
			subject = value
		case nats.JSSequence:
			sequence = value
		case nats.JSTimeStamp:
			stored = value
		case nats.JSStream, nats.JSLastSequence, headerPending:
		default:
			kept = natsproto.AppendField(kept, name, value)
		}
	}
	if m.Sequence, err = strconv.ParseUint(string(sequence), 10, 64); err != nil {
		return Message{}, fmt.Errorf("%w: sequence: %v", ErrBadReply, err)
	}
	if err := m.Time.UnmarshalText(stored); err != nil {
		return Message{}, fmt.Errorf("%w: timestamp of message %d: %v", ErrBadReply, m.Sequence, err)
	}
	if len(subject) == 0 {
		return Message{}, fmt.Errorf("%w: message %d has no subject", ErrBadReply, m.Sequence)
	}
	m.Subject = likelySubject
	if string(subject) != likelySubject {
		m.Subject = string(subject)
	}
	m.Header, m.Data = kept.Pack(data)
	return m, nil
}
