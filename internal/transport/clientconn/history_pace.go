package clientconn

import (
	"context"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/historylimit"
)

// replayWindowBytes is how much a session with a history replays between two PINGs. At most two
// windows are unacknowledged. Otherwise a proxy could buffer a whole replay for a slow client, whose
// own pings would time out behind it before it had acknowledged anything.
const replayWindowBytes = 64 << 10

// CountReplayed counts the replayed statuses among the messages. The session must have a history.
func (sub *Subscription) CountReplayed(messages ...*fanout.Message) {
	h := sub.session.history
	for _, m := range messages {
		if m.Replayed {
			size := int64(len(m.Subject) + len(m.Header) + len(m.Data))
			h.unchargedBytes.Add(size)
			h.bytesSincePing.Add(size)
		}
	}
}

// paceReplay blocks until a session with a history may replay more, or ctx ends.
func (s *Session) paceReplay(ctx context.Context) error {
	user := s.Grant().User
	charge := historylimit.ChargedBytes(user, int(s.history.unchargedBytes.Swap(0)))
	if wait := s.hub.historyAllowance.Spend(time.Now(), user, charge); wait > 0 {
		pause.For(ctx.Done(), wait)
	}
	for s.resumption != nil && s.history.isWindowFull() && ctx.Err() == nil {
		ack := s.outstandingAck()
		if ack == nil {
			s.requestAck()
			break
		}
		select {
		case <-ack:
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

func (h *historyOption) isWindowFull() bool { return h.bytesSincePing.Load() >= replayWindowBytes }

// outstandingAck returns a channel that the next PONG closes, or nil if none is expected.
func (s *Session) outstandingAck() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.resumption.pending == nil {
		return nil
	}
	if s.history.ackReceived == nil {
		s.history.ackReceived = make(chan struct{})
	}
	return s.history.ackReceived
}

// beginWindow records a PING. h may be nil.
func (h *historyOption) beginWindow() {
	if h != nil {
		h.bytesSincePing.Store(0)
	}
}

// wakeReplaysLocked records a PONG. h may be nil.
func (h *historyOption) wakeReplaysLocked() {
	if h != nil && h.ackReceived != nil {
		close(h.ackReceived)
		h.ackReceived = nil
	}
}
