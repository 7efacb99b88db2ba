package audit

import (
	"sync"
	"time"

	"github.com/statuswire/statuswire/status"
)

const (
	// readInterval is the period in which repeated reads of the same content produce no new
	// record.
	readInterval = 5 * time.Minute
	// maxReads limits the number of remembered reads. Beyond it, a read may be recorded again.
	maxReads = 10_000
)

// Reads audits reads of conversation contents by keys. A key that polls produces one record
// every five minutes. It is safe for concurrent use.
type Reads struct {
	record func(Event)

	mu       sync.Mutex // guards recorded
	recorded map[read]time.Time
}

type read struct {
	actor, content string
	conversation   status.ConversationID
}

// NewReads returns a Reads that passes its events to record.
func NewReads(record func(Event)) *Reads {
	return &Reads{record: record, recorded: map[read]time.Time{}}
}

// Record notes that the key named actor has read content, such as "history", of a conversation.
func (r *Reads) Record(actor string, c status.ConversationID, content string) {
	key := read{actor, content, c}
	now := time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	if at, ok := r.recorded[key]; ok && now.Sub(at) < readInterval {
		return
	}
	if len(r.recorded) >= maxReads {
		clear(r.recorded)
	}
	r.recorded[key] = now
	r.record(Event{Kind: KindConversationRead, Actor: actor, Conversation: c, Reason: "read " + content})
}
