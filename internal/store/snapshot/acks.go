package snapshot

import (
	"sync"
	"time"

	"github.com/nats-io/nats.go"
)

const (
	// ackEvery is well below the 5 s without an acknowledgement after which nats-server
	// gives a snapshot up (2.15.2).
	keepAliveInterval = 2 * time.Second
	// mostAhead bounds what is acknowledged before it is taken, and waits in memory: 4 MiB,
	// for a minute.
	maxEarlyAcks = 32
)

// acks acknowledges the pieces of a snapshot as they are taken, which brings more. While
// none is taken, a disk may take its time, it acknowledges one now and then all the same.
// Safe for concurrent use.
type acker struct {
	nc    *nats.Conn
	timer *time.Timer

	mu      sync.Mutex // guards what follows
	reply   string     // of the piece that waits to be taken; "" for the last one
	early   int        // pieces that were acknowledged before they were taken
	stopped bool
}

func newAcker(nc *nats.Conn) *acker {
	a := &acker{nc: nc}
	a.timer = time.AfterFunc(keepAliveInterval, a.keepAlive)
	return a
}

// got notes the piece that is to be taken next.
func (a *acker) received(reply string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.reply = reply
}

// taken acknowledges it, unless that was done ahead.
func (a *acker) consumed() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.timer.Reset(keepAliveInterval)
	if a.early > 0 {
		a.early--
		return nil
	}
	if a.reply == "" {
		return nil
	}
	return a.nc.Publish(a.reply, nil)
}

// late acknowledges ahead: which piece, the server does not look at (2.15.2).
func (a *acker) keepAlive() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.stopped || a.reply == "" || a.early == maxEarlyAcks {
		return // the server gives up
	}
	if a.nc.Publish(a.reply, nil) == nil {
		a.early++
	}
	a.timer.Reset(keepAliveInterval)
}

func (a *acker) stop() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.stopped = true
	a.timer.Stop()
}
