package externalstream

import (
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/protocol/natslink"
	"github.com/statuswire/statuswire/status"
)

// message is a message of the other stream. It has a reply subject if the consumer has delivered it.
type message struct {
	*nats.Msg
	position    position
	delivery    uint64    // the consumer's sequence, or 0 if it was fetched
	publishedAt time.Time // on this node's clock
	isNewest    bool      // nothing else waited in the stream

	conversation status.ConversationID // neither is validated
	category     status.Category

	ack             *ingest.Ack // once this node has stored it
	hasPublishersID bool
	isPassed        bool          // see markPassed
	isDeferred      bool          // it belongs to its conversation's deferred range
	rejected        *status.Error // permanently
}

func (m *message) isRequest() bool { return m.category == status.RunRequests }

// isDirect reports whether the subscription has taken the message, or its sender has got an error.
func (m *message) isDirect() bool { return m.Header.Get(natslink.HeaderDirect) != "" }

func (m *message) localSubject() string { return status.Subject(m.conversation, m.category) }

// hasOwnSequence reports whether the status was added to STATUS. A publisher's duplicate and an empty delta
// are acknowledged with another status's sequence.
func (m *message) hasOwnSequence() bool {
	if m.ack == nil || (m.ack.Duplicate && m.hasPublishersID) {
		return false
	}
	fields := status.RunFieldsOf(m.Data)
	_, text, _ := fields.Delta()
	return fields.Raw("append") == nil || text != ""
}

// checkSubject validates the conversation, and the category of a status.
func (m *message) checkSubject() *status.Error {
	_, err := status.ParseConversationID(string(m.conversation))
	if err == nil && !m.isRequest() {
		_, err = status.ParseCategory(string(m.category))
	}
	if err != nil {
		return status.ErrBadSubject.Withf("subject %s does not end with <conversation>.<category>: %v", status.Quote(m.Subject), err)
	}
	return nil
}

// nextBatch returns the first messages, up to one that must wait for a run request among them.
func nextBatch(queue []*message) []*message {
	queue = queue[:min(len(queue), ingest.MaxBurst)]
	hasRequest := map[status.ConversationID]bool{}
	for i, m := range queue {
		if hasRequest[m.conversation] {
			return queue[:i]
		}
		if m.isRequest() && !m.isDirect() {
			hasRequest[m.conversation] = true
		}
	}
	return queue
}
