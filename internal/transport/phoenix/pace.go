package phoenix

import (
	"time"

	"github.com/statuswire/statuswire/internal/transport/sendqueue"
)

// pongTimeout is when a ping is repeated. A client that has answered none by then is no longer paced.
const pongTimeout = 3 * time.Second

// replayPolicy counts batches of about 16 KiB each. Without it, the reply to a heartbeat or a join could
// time out behind a long replay. The pongs also save the progress for the next socket.
var replayPolicy = sendqueue.ReplayPolicy{Size: 2, MaxDoublings: 6, RecheckInterval: pongTimeout}

// admitReplay counts a batch and returns nil, or returns the pong to wait for.
func (r *resumption) admitReplay() <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	a := &r.acks
	ignoresPings := !a.answersPings() && time.Since(a.pingedAt) >= pongTimeout
	pong, needsPing := r.window.Check(a.awaiting && !ignoresPings)
	if pong != nil {
		r.repeatOverduePingLocked()
		return pong
	}
	if needsPing || a.pings == 0 { // the first ping goes ahead of the replay, so that its pong is prompt
		r.pingLocked()
	}
	r.window.Add(1)
	return nil
}
