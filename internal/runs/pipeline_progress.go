package runs

import (
	"errors"
	"time"
)

// A lost acknowledgement ends the owner's term, which makes all runs unavailable until they are
// recovered. A late one must not. A timeout alone cannot tell them apart, because a stream
// stores all its queued messages before it acknowledges the first (nats-server 2.15.2).

const (
	// ackTimeout is how long a status may wait while STATUS makes no progress towards it.
	ackTimeout = 5 * time.Second
	// probeInterval is how often the progress of STATUS is read while it sends no
	// acknowledgements.
	probeInterval = ackTimeout / 5
)

var errNoAck = errors.New("the stream STATUS does not acknowledge")

// streamProgress tracks the progress of STATUS for the owner. It is guarded by table.mu.
type streamProgress struct {
	stored   uint64    // token of the last pending status that STATUS has stored
	storedAt time.Time // when it last stored a pending status, or a message ahead of one
	probed   uint64    // token of the last status sent before the latest probe
	probing  bool
}

// checkAckTimeoutLocked ends the term if the status's acknowledgement is lost.
func (p *pipeline) checkAckTimeoutLocked(pending *pendingStatus, now time.Time) {
	if pending.awaitsCommit { // the commit has its own timeout
		return
	}
	waited := now.Sub(pending.sent)
	silence := now.Sub(p.storedAt)
	isOverdue := waited > ackTimeout && now.Sub(p.table.clock.StalledAt) > time.Second
	isOvertaken := p.stored > pending.token
	switch {
	case isOverdue && (isOvertaken || silence > ackTimeout):
		p.fail(errNoAck)
	case min(waited, silence) > probeInterval && !p.probing && pending.token > p.probed:
		p.probing = true
		p.probed = p.token
		go p.probe()
	}
}

// probe records the progress of STATUS, until it has stored everything that was sent before.
func (p *pipeline) probe() {
	p.flush()
	if err := p.store.Probe(p.ctx, probeInterval, p.recordProgress); err != nil {
		p.fail(err)
	}
	p.table.mu.Lock()
	defer p.table.mu.Unlock()
	p.probing = false
}

func (p *pipeline) recordProgress() {
	p.table.mu.Lock()
	defer p.table.mu.Unlock()
	p.storedAt = time.Now()
}
