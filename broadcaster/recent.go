package broadcaster

import (
	"sync"
	"time"
)

// recentLength is how many statuses are remembered that went to the stream last:
// at a service's highest rate more than it takes to see that the stream has failed.
const recentLength = 4096

// recent remembers who waits for an acknowledgement of the stream. One that fails to
// write tells nobody (nats-server 2.15.2: "We don't want to respond back to the
// user"), and the broadcaster does not hear acknowledgements. Safe for concurrent use.
type recent struct {
	mu   sync.Mutex // guards what follows
	sent []slot     // a ring
	next int
}

// sent is one status that was handed to the stream.
type sent struct {
	reply   string
	relayed bool
	at      time.Time
}

// slot is a sent whose reply subject is in a buffer that is reused.
type slot struct {
	reply   []byte
	relayed bool
	at      time.Time
}

func newRecent() *recent { return &recent{sent: make([]slot, recentLength)} }

// note copies the reply subject.
func (r *recent) note(s sent) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.sent[r.next] = slot{append(r.sent[r.next].reply[:0], s.reply...), s.relayed, s.at}
	r.next = (r.next + 1) % len(r.sent)
}

// takeSince removes and returns what was sent since then, the oldest first.
func (r *recent) takeSince(since time.Time) (all []sent) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i := range r.sent {
		s := &r.sent[(r.next+i)%len(r.sent)]
		if len(s.reply) > 0 && !s.at.Before(since) {
			all = append(all, sent{string(s.reply), s.relayed, s.at})
		}
		s.reply = s.reply[:0]
	}
	return all
}
