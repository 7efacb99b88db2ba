package flow

import (
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

const (
	// A node reports the statuses that it has queued beyond reportedFrom, once per
	// reportInterval. They count for reportLifetime, so a node that disappears holds nobody up.
	// The first reportedFrom statuses keep the node busy until its last report has expired.
	reportedFrom   = 768
	reportInterval = 10 * time.Millisecond
	reportLifetime = 40 * time.Millisecond
)

// Pressure shares the length of the fan-out's queues between nodes, because statuses that are
// published on one node are delivered by all. It is safe for concurrent use.
type Pressure struct {
	long chan struct{} // signaled when a local queue is long

	mu         sync.Mutex // guards the fields below
	remote     int
	receivedAt time.Time
}

// NewPressure returns a Pressure that reports nothing until Run is called.
func NewPressure() *Pressure { return &Pressure{long: make(chan struct{}, 1)} }

// Observe takes the length of a queue on this node. It does not block.
func (p *Pressure) Observe(queued int) {
	if queued >= reportedFrom+deliveryLimit {
		pause.Wake(p.long)
	}
}

// Run reports the result of local for as long as it is high, until done is closed. broadcast must
// reach Receive on the other nodes.
func (p *Pressure) Run(done <-chan struct{}, local func() int, broadcast func(queued int)) {
	for {
		select {
		case <-p.long:
		case <-done:
			return
		}
		for queued := local(); queued >= reportedFrom+deliveryLimit; queued = local() {
			broadcast(queued - reportedFrom)
			if !pause.For(done, reportInterval) {
				return
			}
		}
	}
}

// Receive takes another node's report.
func (p *Pressure) Receive(queued int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if queued >= p.remote || time.Since(p.receivedAt) >= reportLifetime/2 {
		p.remote = queued
		p.receivedAt = time.Now()
	}
}

// Remote returns the highest current report, or 0.
func (p *Pressure) Remote() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Since(p.receivedAt) >= reportLifetime {
		return 0
	}
	return p.remote
}
