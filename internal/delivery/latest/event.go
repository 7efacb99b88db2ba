package latest

import (
	"fmt"
	"strconv"
	"sync"

	"github.com/statuswire/statuswire/internal/protocol/shorten"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/status"
)

// The types of events.
const (
	TypeStatus  = "status"  // the last status of a conversation
	TypeEmpty   = "empty"   // a conversation without a matching status
	TypeChanged = "changed" // the title, preview or runs have changed, and no status is sent
	TypeRemoved = "removed" // a conversation that has left the feed
	TypeReady   = "ready"   // every conversation was sent; repeated when "truncated" changes
)

// Event is one message of a feed.
type Event struct {
	Type string
	JSON []byte // shared between feeds: do not modify
}

// conversationEvent returns an event without a status. details are further fields, each after a comma.
func conversationEvent(kind string, c status.ConversationID, details string) Event {
	return Event{kind, fmt.Appendf(nil, `{"type":%q,"conversation":%q%s}`, kind, c, details)}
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
	isEvent      bool // a run's event

	mu      sync.Mutex // guards the fields below
	data    []byte
	encoded []byte // the event that was last sent, with details
	details string
	line    *string // nil until preview is called
}

// headers is a nats.Header of a live status, or a natsproto.Header of a stored one.
type headers interface{ Get(name string) string }

// newUpdate returns nil if the subject is not a status subject.
func newUpdate(subject string, sequence uint64, header headers, data []byte) *update {
	c, category, err := status.ParseSubject(subject)
	if err != nil {
		return nil
	}
	urgent := status.Priority(header.Get(status.HeaderPriority)) == status.PriorityUrgent
	kind := header.Get(status.HeaderRun)
	return &update{
		conversation: c, category: category, subject: subject, sequence: sequence,
		immediate: urgent || category == "error" || kind == status.RunHeaderEvent,
		partial:   kind == status.RunHeaderDelta, isEvent: kind == status.RunHeaderEvent, data: data,
	}
}

// isPlain reports whether a publisher wrote the status's text as a whole.
func (u *update) isPlain() bool { return !u.partial && !u.isEvent }

// reportsDeletion reports whether the status says that a run's statuses were deleted.
func (u *update) reportsDeletion() bool {
	return u.isEvent && state.ReportsDeletion(u.data)
}

// preview returns the beginning of the status's text, or "" if it is not readable.
func (u *update) preview() string {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.line == nil {
		fields, _ := strictjson.Select(u.data, "text") // it was validated
		u.line = new("")
		if fields["text"] != nil {
			if text, _ := strictjson.Text(fields["text"]); shorten.Readable(text) {
				*u.line = shorten.Beginning(text)
			}
		}
	}
	return *u.line
}

// event returns the status's event. Feeds with the same details share its bytes.
func (u *update) event(details string) Event {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.encoded == nil || u.details != details {
		b := make([]byte, 0, len(u.data)+len(details)+2*len(u.subject)+96)
		b = strconv.AppendQuote(append(b, `{"type":"status","conversation":`...), string(u.conversation))
		b = strconv.AppendUint(append(b, `,"seq":`...), u.sequence, 10)
		b = strconv.AppendQuote(append(b, `,"subject":`...), u.subject)
		if u.partial {
			b = append(b, `,"partial":true`...)
		}
		b = append(append(b, `,"status":`...), u.data...)
		u.encoded = append(append(b, details...), '}')
		u.details = details
	}
	return Event{TypeStatus, u.encoded}
}
