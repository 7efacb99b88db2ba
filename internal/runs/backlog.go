package runs

import (
	"errors"
	"math"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/status"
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

// backlog tracks the progress of STATUS for the owner. It is guarded by owner.mu.
type backlog struct {
	stored   uint64    // token of the last pending status that STATUS has stored
	storedAt time.Time // when it last stored a pending status, or a message ahead of one
	probed   uint64    // token of the last status sent before the latest probe
	probing  bool
}

// checkAckTimeout ends the term if the status's acknowledgement is lost. The caller must hold
// mu.
func (o *owner) checkAckTimeout(f *pendingStatus, now time.Time) {
	waited, silence := now.Sub(f.sent), now.Sub(o.storedAt)
	switch {
	case waited > ackTimeout && now.Sub(o.stalledAt) > time.Second && (o.stored > f.token || silence > ackTimeout):
		o.fail(errNoAck)
	case min(waited, silence) > probeInterval && !o.probing && f.token > o.probed:
		o.probing, o.probed = true, o.token
		go func() {
			if err := o.probe(); err != nil {
				o.fail(err)
			}
			o.mu.Lock()
			defer o.mu.Unlock()
			o.probing = false
		}()
	}
}

// probe records the progress of STATUS until it has stored everything sent earlier, or the term
// ends. A barrier marks that point, so later statuses cannot hide a loss.
func (o *owner) probe() error {
	m := barrierMessage(status.IngestSubject("_", "_"))
	m.Reply = o.deps.Ingest.NewInbox()
	replies, err := o.deps.Ingest.SubscribeSync(m.Reply)
	if err != nil {
		return err
	}
	defer replies.Unsubscribe()
	var end, previous uint64 = math.MaxUint64, math.MaxUint64
	for {
		info, err := o.readRetention()
		if err != nil || info.State.LastSeq >= end {
			return err
		}
		if info.State.LastSeq > previous {
			o.mu.Lock()
			o.storedAt = time.Now()
			o.mu.Unlock()
		}
		previous = info.State.LastSeq
		// A barrier can be lost too, so each round sends one.
		if err := o.deps.Ingest.PublishMsg(m); err != nil || !pause.For(o.ctx.Done(), probeInterval) {
			return err
		}
		if reply, err := replies.NextMsg(0); err == nil {
			if seq, err := parseBarrier(reply.Data); err == nil {
				end = min(end, seq)
			}
		}
	}
}
