package snapshot

import (
	"sync"
	"time"

	"github.com/nats-io/nats.go"
)

const (
	// keepAliveInterval is well below the 5 s without an acknowledgement after which
	// nats-server 2.15.2 aborts a snapshot.
	keepAliveInterval = 2 * time.Second
	// maxEarlyAcks limits the chunks that are acknowledged before they are consumed, and so are
	// buffered in memory: 4 MiB, which covers a minute.
	maxEarlyAcks = 32
)

// acker acknowledges snapshot chunks as they are consumed, which makes the server send more.
// While the consumer is blocked, for example on a slow disk, it sends occasional early
// acknowledgements to keep the snapshot alive. It is safe for concurrent use.
type acker struct {
	nc    *nats.Conn
	timer *time.Timer

	mu      sync.Mutex // guards the fields below
	reply   string     // of the chunk being consumed; "" for the last chunk
	early   int        // acknowledgements sent ahead of consumption
	stopped bool
}

func newAcker(nc *nats.Conn) *acker {
	a := &acker{nc: nc}
	a.timer = time.AfterFunc(keepAliveInterval, a.keepAlive)
	return a
}

// received records the chunk that is about to be consumed.
func (a *acker) received(reply string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.reply = reply
}

// consumed acknowledges the chunk, unless an early acknowledgement covers it.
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

// keepAlive sends an early acknowledgement. nats-server 2.15.2 does not check which chunk it is
// for.
func (a *acker) keepAlive() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.stopped || a.reply == "" || a.early == maxEarlyAcks {
		return // let the server abort the snapshot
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
