package latest

import (
	"fmt"
	"strconv"
	"sync"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/status"
)

// The types of events.
const (
	TypeStatus  = "status"  // the last status of a conversation
	TypeEmpty   = "empty"   // a conversation without a matching status
	TypeRemoved = "removed" // a conversation that has left the feed
	TypeReady   = "ready"   // every conversation was sent; repeated when "truncated" changes
)

// Event is one message of a feed.
type Event struct {
	Type string
	JSON []byte // shared between feeds: do not modify
}

func conversationEvent(kind string, c status.ConversationID) Event {
	return Event{kind, fmt.Appendf(nil, `{"type":%q,"conversation":%q}`, kind, c)}
}

func readyEvent(truncated bool, limit int) Event {
	return Event{TypeReady, fmt.Appendf(nil, `{"type":%q,"conversation":null,"truncated":%t,"limit":%d}`, TypeReady, truncated, limit)}
}

// update is a status being delivered. It is shared by all feeds that receive it.
type update struct {
	conversation status.ConversationID
	category     status.Category
	subject      string
	sequence     uint64
	immediate    bool // never conflated
	partial      bool // a delta: the feed omits the rest of its text

	encode sync.Once
	data   []byte // the payload, replaced by the event when that is first needed
}

// newUpdate returns nil if the subject is not a status subject.
func newUpdate(subject string, sequence uint64, header nats.Header, data []byte) *update {
	c, category, err := status.ParseSubject(subject)
	if err != nil {
		return nil
	}
	urgent := status.Priority(header.Get(status.HeaderPriority)) == status.PriorityUrgent
	kind := header.Get(status.HeaderRun)
	return &update{
		conversation: c, category: category, subject: subject, sequence: sequence,
		immediate: urgent || category == "error" || kind == status.RunHeaderEvent,
		partial:   kind == status.RunHeaderDelta, data: data,
	}
}

func (u *update) event() Event {
	u.encode.Do(func() {
		b := make([]byte, 0, len(u.data)+2*len(u.subject)+96)
		b = strconv.AppendQuote(append(b, `{"type":"status","conversation":`...), string(u.conversation))
		b = strconv.AppendUint(append(b, `,"seq":`...), u.sequence, 10)
		b = strconv.AppendQuote(append(b, `,"subject":`...), u.subject)
		if u.partial {
			b = append(b, `,"partial":true`...)
		}
		u.data = append(append(append(b, `,"status":`...), u.data...), '}')
	})
	return Event{TypeStatus, u.data}
}
