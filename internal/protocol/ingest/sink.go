package ingest

import (
	"context"
	"strings"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/status"
)

// Sink is an Intake with the messages of nats.go. The released packages admin and broadcaster name
// it, so it cannot change.
type Sink interface {
	// Check validates a submission and returns the message to store.
	Check(context.Context, Submission) (*nats.Msg, *status.Error)
	// Admit returns an error unless the conversation exists. Check performs this test too.
	Admit(context.Context, status.ConversationID) *status.Error
	// Store sends checked messages to the stream in order and waits for it. It returns the
	// acknowledgements up to the first failure. Messages after that may be stored too.
	Store([]*nats.Msg) ([]Ack, *status.Error)
	// StoreIf is like Store, for a publisher that can lose access. It calls authorize after
	// each wait, just before it sends, and fails with its error.
	StoreIf(msgs []*nats.Msg, authorize func() *status.Error) ([]Ack, *status.Error)
	// Rejected counts a status that was refused before Store.
	Rejected(*status.Error)
}

// Submission has the arguments of Sink.Check: see Published.
type Submission struct {
	Conversation status.ConversationID
	Category     status.Category
	Payload      []byte
	Header       nats.Header
	DefaultID    string
}

// SinkOf adapts an Intake.
func SinkOf(in Intake) Sink { return sink{in} }

type sink struct{ Intake }

func (s sink) Check(ctx context.Context, submitted Submission) (*nats.Msg, *status.Error) {
	if !fitsOnLines(submitted.Header) {
		return nil, ErrMalformedHeader
	}
	checked, refusal := s.Validate(ctx, Published{
		Target:    &Target{Conversation: submitted.Conversation, Category: submitted.Category},
		Header:    natsproto.AppendFields(nil, submitted.Header).AppendBlock(nil),
		Data:      submitted.Payload,
		DefaultID: submitted.DefaultID,
	})
	if refusal != nil {
		return nil, refusal
	}
	defer checked.Release()
	return checked.Msg(), nil
}

// fitsOnLines reports whether each header would be read back from one line of a header block.
func fitsOnLines(header nats.Header) bool {
	for name, values := range header {
		if name == "" || strings.ContainsAny(name, ":\n") || strings.Contains(strings.Join(values, ""), "\n") {
			return false
		}
	}
	return true
}

func (s sink) Store(msgs []*nats.Msg) ([]Ack, *status.Error) {
	return s.StoreIf(msgs, func() *status.Error { return nil })
}

func (s sink) StoreIf(msgs []*nats.Msg, authorize func() *status.Error) ([]Ack, *status.Error) {
	checked := make([]*Status, len(msgs))
	for i, m := range msgs {
		checked[i] = new(Status)
		checked[i].SetMsg(m)
	}
	acks := make([]Ack, 0, len(msgs))
	for _, o := range s.StoreInOrder(checked, authorize) {
		if o.Err != nil {
			return acks, o.Err
		}
		acks = append(acks, o.Ack)
	}
	return acks, nil
}
