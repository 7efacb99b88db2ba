package clientconn

import (
	"cmp"
	"context"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/transport/sendqueue"
)

// replayPolicy counts the bytes that a session with a history replays between two PINGs.
var replayPolicy = sendqueue.ReplayPolicy{Size: 64 << 10}

// CountReplayed counts the messages that were replayed or loaded. The session must have a history.
func (sub *Subscription) CountReplayed(messages ...*fanout.Message) {
	h := sub.session.history
	for _, m := range messages {
		if m.Replayed || m.IsLoaded() {
			size := int64(len(m.Subject) + len(m.Header) + len(m.Data))
			h.unchargedBytes.Add(size)
			h.window.Add(size)
		}
	}
}

// awaitAllowance charges the user for what was replayed, and blocks until the allowance permits more
// or ctx ends.
func (s *Session) awaitAllowance(ctx context.Context) {
	user := s.Grant().User
	charge := streampos.ChargedBytes(user, int(s.history.unchargedBytes.Swap(0)))
	if wait := s.hub.historyAllowance.Spend(time.Now(), user, charge); wait > 0 {
		pause.For(ctx.Done(), wait)
	}
}

// awaitWindow blocks until the client has read enough of the replay. It fails if ctx has ended.
func (s *Session) awaitWindow(ctx context.Context) error {
	if s.resumption == nil { // its client gets no requests for acknowledgements
		return ctx.Err()
	}
	err := s.history.window.Wait(ctx, func() <-chan struct{} { return s.admitReplay(ctx) })
	return cmp.Or(err, ctx.Err())
}

// admitReplay returns the PONG to wait for, or nil if there is nothing to wait for.
func (s *Session) admitReplay(ctx context.Context) <-chan struct{} {
	if ctx.Err() != nil { // a replay that has ended needs no PING
		return nil
	}
	s.mu.Lock()
	pong, needsPing := s.history.window.Check(s.resumption.pending != nil)
	s.mu.Unlock()
	if needsPing && s.prepareAck(true) {
		s.resumption.ping()
	}
	return pong
}
