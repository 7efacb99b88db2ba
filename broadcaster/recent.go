package broadcaster

import (
	"sync"
	"time"
)

// recentLength is how many statuses are remembered that went to the stream last:
// at a service's highest rate more than it takes to see that the stream has failed.
const maxRecentSends = 4096

// recent remembers who waits for an acknowledgement of the stream. One that fails to
// write tells nobody (nats-server 2.15.2: "We don't want to respond back to the
// user"), and the broadcaster does not hear acknowledgements. Safe for concurrent use.
type recentSends struct {
	mu    sync.Mutex   // guards what follows
	slots []recentSlot // a ring
	next  int
}

// sent is one status that was handed to the stream.
type sendRecord struct {
	reply   string
	relayed bool
	sentAt  time.Time
}

// slot is a sent whose reply subject is in a buffer that is reused.
type recentSlot struct {
	reply   []byte
	relayed bool
	sentAt  time.Time
}

func newRecentSends() *recentSends { return &recentSends{slots: make([]recentSlot, maxRecentSends)} }

// note copies the reply subject.
func (r *recentSends) record(s sendRecord) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.slots[r.next] = recentSlot{append(r.slots[r.next].reply[:0], s.reply...), s.relayed, s.sentAt}
	r.next = (r.next + 1) % len(r.slots)
}

// takeSince removes and returns what was sent since then, the oldest first.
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
