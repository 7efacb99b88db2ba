package sendqueue

import "time"

// A keepalive ping waits behind all earlier data, here, in the kernel and in proxies. On a slow
// link, its reply would come too late. Probes are pings within the data, so a client that keeps
// reading also keeps replying.

const (
	// progressBytes is how much a client must read per Limits.WriteTimeout to count as alive.
	progressBytes = 64 << 10
	// maxProbes per Limits.WriteTimeout bounds their cost for a fast client.
	maxProbes = 64
)

// Probe is a complete frame that the client replies to. Outboxes share it.
type Probe struct{ Frame []byte }

// probeCounts is guarded by Outbox.mu.
type probeCounts struct {
	since      time.Time
	sent       int // since then
	unanswered int
}

// SetProbe makes the outbox write p after every progressBytes. Call it before the first write.
func (o *Outbox) SetProbe(p *Probe) { o.probe = p }

// Ping writes p, and makes it the probe. A WebSocket client may answer only the newest of several
// pings (RFC 6455, section 5.5.3), so the later ones must carry the same payload.
func (o *Outbox) Ping(p *Probe) {
	o.mu.Lock()
	full := o.writeLocked(p.Frame)
	o.probe = p
	o.mu.Unlock()
	if full {
		o.owner.OnOverflow()
	}
}

// RepeatPing writes the probe now. SetProbe must have been called.
func (o *Outbox) RepeatPing() {
	o.mu.Lock()
	o.pacerLocked().probes.unanswered++
	full := o.writeLocked(o.probe.Frame)
	o.mu.Unlock()
	if full {
		o.owner.OnOverflow()
	}
}

// ProbeAnswered records a reply to a probe. It returns false if none was expected.
//
// The reply extends a blocked write: a proxy empties its buffer to a slow client for a long time
// before it accepts more data.
func (o *Outbox) ProbeAnswered() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.pacer == nil || o.pacer.probes.unanswered == 0 {
		return false
	}
	o.pacer.probes.unanswered--
	if o.writing && !o.closed {
		_ = o.conn.SetWriteDeadline(time.Now().Add(o.limits.WriteTimeout))
	}
	return true
}

// probeLocked writes a probe, if one is allowed. full is the result of writeLocked.
func (o *Outbox) probeLocked() (full bool) {
	o.unprobedBytes = 0
	if o.probe == nil {
		return false
	}
	counts := &o.pacerLocked().probes
	if time.Since(counts.since) > o.limits.WriteTimeout {
		counts.since = time.Now()
		counts.sent = 0
	}
	if counts.sent == maxProbes {
		return false
	}
	counts.sent++
	counts.unanswered++
	return o.writeLocked(o.probe.Frame)
}
