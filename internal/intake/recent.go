package intake

import (
	"sync"
	"time"
)

// maxRecentSends is the number of statuses that are remembered. It exceeds what a
// service can publish in the time that it takes to detect a stream failure.
const maxRecentSends = 4096

// recentSends records the reply subjects of the requests that the runs have taken recently. The Service does
// not see their replies, and an owner that has failed sends none. It is safe for concurrent use.
type recentSends struct {
	mu    sync.Mutex   // guards the fields below
	slots []recentSlot // ring buffer
	next  int
}

type recentSlot struct {
	reply  []byte // a reusable buffer
	sentAt time.Time
}

func newRecentSends() *recentSends { return &recentSends{slots: make([]recentSlot, maxRecentSends)} }

// record copies a reply subject to the ring, unless it is empty.
func (r *recentSends) record(reply string, sentAt time.Time) {
	if reply == "" {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.slots[r.next] = recentSlot{append(r.slots[r.next].reply[:0], reply...), sentAt}
	r.next = (r.next + 1) % len(r.slots)
}

// takeSince empties the ring and returns the subjects recorded at or after since, oldest first.
func (r *recentSends) takeSince(since time.Time) (replies []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i := range r.slots {
		s := &r.slots[(r.next+i)%len(r.slots)]
		if len(s.reply) > 0 && !s.sentAt.Before(since) {
			replies = append(replies, string(s.reply))
		}
		s.reply = s.reply[:0]
	}
	return replies
}
