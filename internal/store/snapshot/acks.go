package snapshot

import (
	"sync"
	"time"

	"github.com/nats-io/nats.go"
)

const (
	// ackEvery is well below the 5 s without an acknowledgement after which nats-server
	// gives a snapshot up (2.15.2).
	ackEvery = 2 * time.Second
	// mostAhead bounds what is acknowledged before it is taken, and waits in memory: 4 MiB,
	// for a minute.
	mostAhead = 32
)

// acks acknowledges the pieces of a snapshot as they are taken, which brings more. While
// none is taken, a disk may take its time, it acknowledges one now and then all the same.
// Safe for concurrent use.
type acks struct {
	nc    *nats.Conn
	timer *time.Timer

	mu    sync.Mutex // guards what follows
	reply string     // of the piece that waits to be taken; "" for the last one
	ahead int        // pieces that were acknowledged before they were taken
	ended bool
}

func newAcks(nc *nats.Conn) *acks {
	a := &acks{nc: nc}
	a.timer = time.AfterFunc(ackEvery, a.late)
	return a
}

// got notes the piece that is to be taken next.
func (a *acks) got(reply string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.reply = reply
}

// taken acknowledges it, unless that was done ahead.
func (a *acks) taken() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.timer.Reset(ackEvery)
	if a.ahead > 0 {
		a.ahead--
		return nil
	}
	if a.reply == "" {
		return nil
	}
	return a.nc.Publish(a.reply, nil)
}

// late acknowledges ahead: which piece, the server does not look at (2.15.2).
func (a *acks) late() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.ended || a.reply == "" || a.ahead == mostAhead {
		return // the server gives up
	}
	if a.nc.Publish(a.reply, nil) == nil {
		a.ahead++
	}
	a.timer.Reset(ackEvery)
}

func (a *acks) stop() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.ended = true
	a.timer.Stop()
}
