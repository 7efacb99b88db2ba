package broadcaster

import (
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/status"
)

const (
	// longestWait is how long JetStream's clients wait for an acknowledgement by default.
	longestWait = 5 * time.Second
	// ackTime is within what acknowledgements arrive that come at all.
	ackTime = 500 * time.Millisecond
)

// StreamFailed tells the publishers of what was forwarded since then that it may not
// be stored: a stream that cannot write acknowledges nothing, and they would wait
// for their time-out. Who was acknowledged before hears it too late to take notice.
// Call it when Options.Storable says so already.
func (b *Broadcaster) StreamFailed(since time.Time) {
	sent := b.recent.takeSince(since)
	for _, s := range sent {
		if s.relayed {
			b.relay.forget() // the stream's answer does not come
		}
	}
	b.doubt(sent, "the status may not be stored, as the stream has failed: publish again with the same id")
}

// LeaderElected tells the publishers of what was forwarded until now that it may not be
// stored. A leader that steps down acknowledges nothing more, also what the next one
// stores (nats-server 2.15.2). It gives what is acknowledged the time to arrive.
func (b *Broadcaster) LeaderElected() {
	sent := b.recent.takeSince(time.Now().Add(-longestWait))
	if pause.For(b.ctx.Done(), ackTime) {
		b.doubt(sent, "the status may not be stored, as the stream has another leader now: publish again with the same id")
	}
}

func (b *Broadcaster) doubt(sent []sent, why string) {
	refusal := status.ErrUnavailable.Withf("%s", why).Response()
	for _, s := range sent {
		if err := b.nc.Publish(s.reply, refusal); err != nil {
			b.opts.Logger.Warn("cannot answer a status that may not be stored", "error", err)
		}
	}
}
