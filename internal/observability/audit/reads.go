package audit

import (
	"sync"
	"time"

	"github.com/statuswire/statuswire/status"
)

const (
	// readInterval is how long one record covers further reads of the same content.
	readInterval = 5 * time.Minute
	// maxReads bounds the reads that are remembered. Beyond it, a read may be recorded again.
	maxReads = 10_000
)

// Reads records that keys read the contents of conversations. A key that polls gets one record
// every five minutes. Safe for concurrent use.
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

// Note reports that the key actor has read what, such as "history", of a conversation.
func (r *Reads) Record(actor string, c status.ConversationID, content string) {
	key, now := read{actor, content, c}, time.Now()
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
