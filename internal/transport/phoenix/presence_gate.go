package phoenix

import (
	"context"

	"github.com/statuswire/statuswire/internal/transport/clientconn"
)

// mustWaitLocked reports whether the watcher's access has to be confirmed first. It then gets one diff for all
// changes since sent, which is the state that it has.
func (r *roster) mustWaitLocked(ch *channel, sub *clientconn.Subscription, sent []meta) bool {
	if r.waiting[ch] != nil {
		return true
	}
	gate := sub.Gate()
	if gate == nil || gate.Pass() {
		return false
	}
	if r.waiting == nil {
		r.waiting = map[*channel]context.CancelFunc{}
	}
	ctx, cancel := context.WithCancel(ch.socket.Context())
	r.waiting[ch] = cancel
	go func() { // ends when the gate opens, or with the channel
		if gate.Await(ctx) == nil {
			r.catchUp(ctx, ch, sent)
		}
	}()
	return true
}

func (r *roster) catchUp(ctx context.Context, ch *channel, sent []meta) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if ctx.Err() != nil {
		return
	}
	r.stopWaitingLocked(ch)
	if diff := presenceDiff(sent, r.metas); diff != nil {
		ch.sendPresenceDiff(r.watchers[ch], ch.socket.format.body(r.conversation, "presence_diff", diff))
	}
}

func (r *roster) stopWaitingLocked(ch *channel) {
	if cancel := r.waiting[ch]; cancel != nil {
		cancel()
		delete(r.waiting, ch)
	}
}
