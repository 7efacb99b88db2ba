package webhooks

import (
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// overtaking measures how long retries have kept a new event waiting. JetStream hands out a new
// event only when no retry is due, which never happens while retries become due faster than they
// are pulled. So each retry that goes back stays away for a multiple of that wait. Their rate then
// falls until the new event gets through, however many they are and however slow the pulls.
type overtaking struct {
	since atomic.Pointer[time.Time] // nil if no new event is known to wait
}

// observe records an event that JetStream has handed out.
func (o *overtaking) observe(meta *jetstream.MsgMetadata) {
	if meta.NumDelivered == 1 || meta.NumPending == 0 {
		o.reset()
	} else if o.since.Load() == nil {
		o.since.Store(new(time.Now()))
	}
}

func (o *overtaking) reset() { o.since.Store(nil) }

// minDelay returns how long a retry must stay away.
func (o *overtaking) minDelay() time.Duration {
	since := o.since.Load()
	if since == nil {
		return 0
	}
	return min(3*time.Since(*since), maxRetryAfter)
}
