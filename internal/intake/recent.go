package intake

import (
	"sync"
	"time"
)

// maxRecentSends is the number of forwarded statuses that are remembered. It exceeds what a
// service can publish in the time that it takes to detect a stream failure.
const maxRecentSends = 4096

// recentSends records the reply subjects of recently forwarded statuses, so that their
// publishers can be notified of a stream failure. A stream that fails to write sends no reply
// (nats-server 2.15.2: "We don't want to respond back to the user"), and the Service does
// not see acknowledgements. It is safe for concurrent use.
type recentSends struct {
	mu    sync.Mutex   // guards the fields below
	slots []recentSlot // ring buffer
	next  int
}

// sendRecord describes one status that was forwarded to the stream.
type sendRecord struct {
	reply   string
	relayed bool
	sentAt  time.Time
}

// recentSlot is a sendRecord that keeps its reply subject in a reusable buffer.
type recentSlot struct {
	reply   []byte
	relayed bool
	sentAt  time.Time
}

func newRecentSends() *recentSends { return &recentSends{slots: make([]recentSlot, maxRecentSends)} }

// record adds s to the ring, copying its reply subject.
func (r *recentSends) record(s sendRecord) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.slots[r.next] = recentSlot{append(r.slots[r.next].reply[:0], s.reply...), s.relayed, s.sentAt}
	r.next = (r.next + 1) % len(r.slots)
}

// takeSince empties the ring and returns the records sent at or after since, oldest first.
func (r *recentSends) takeSince(since time.Time) (all []sendRecord) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i := range r.slots {
		s := &r.slots[(r.next+i)%len(r.slots)]
		if len(s.reply) > 0 && !s.sentAt.Before(since) {
			all = append(all, sendRecord{string(s.reply), s.relayed, s.sentAt})
		}
		s.reply = s.reply[:0]
	}
	return all
}
