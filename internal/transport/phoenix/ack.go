package phoenix

import (
	"strconv"
	"time"

	"github.com/gobwas/ws"

	"github.com/statuswire/statuswire/internal/transport/sendqueue"
	"github.com/statuswire/statuswire/internal/transport/websocket"
)

// The Phoenix protocol has no acknowledgements, but a client reads frames in order. A WebSocket
// pong confirms the statuses before its ping, and the echo of a close frame confirms all.

// dispatchTime is how long a browser may take to hand a message to the page. It answers pings
// before that, and discards the messages in between when the page closes the socket.
const dispatchTime = 500 * time.Millisecond

// ackState is guarded by resumption.mu.
type ackState struct {
	pings       int  // sent so far; the payload of the last one
	awaiting    bool // the last ping has no pong yet
	probeWanted bool // the next ping is a probe
	probing     bool // the last ping is a probe
	clientLeft  bool // the client closed the socket on purpose

	pingedAt   time.Time
	repeatedAt time.Time
	answeredAt time.Time // zero before the first pong
}

func (a *ackState) answersPings() bool { return !a.answeredAt.IsZero() }

// scheduleAckLocked arranges for a ping shortly after the next delivery.
func (r *resumption) scheduleAckLocked() {
	r.socket.Outbox().OnceUnacked(func() { time.AfterFunc(r.socket.endpoint.opts.AckInterval, r.requestAck) })
}

func (r *resumption) stopAcksLocked() { r.socket.Outbox().OnceUnacked(nil) }

func (r *resumption) requestAck() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.saved == nil {
		return
	}
	if r.socket.Outbox().HasUnacked() {
		r.pingLocked()
	}
	r.scheduleAckLocked()
}

// probe checks whether the client is still there, because a new socket may be its successor.
func (r *resumption) probe() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.acks.probeWanted = true
	r.pingLocked()
}

// pingLocked sends a ping, unless one is outstanding.
func (r *resumption) pingLocked() {
	a := &r.acks
	out := r.socket.Outbox()
	if a.awaiting || r.frozen || r.saved == nil {
		return
	}
	out.TakeUnacked() // first, so that a delivery after the positions are read gets the next ping
	r.markPendingLocked()
	r.window.Pinged()
	a.pingedAt = time.Now()
	a.pings++
	a.awaiting = true
	a.probing = a.probeWanted
	a.probeWanted = false
	out.Ping(&sendqueue.Probe{Frame: websocket.AppendFrame(nil, ws.OpPing, []byte(strconv.Itoa(a.pings)))})
}

// repeatOverduePingLocked covers a client that has answered only a newer ping with another payload,
// such as a keepalive or a proxy's.
func (r *resumption) repeatOverduePingLocked() {
	a := &r.acks
	isOverdue := time.Since(a.pingedAt) >= pongTimeout && time.Since(a.repeatedAt) >= pongTimeout
	if a.awaiting && isOverdue && !r.frozen {
		a.repeatedAt = time.Now()
		r.socket.Outbox().RepeatPing()
	}
}

// Pong implements websocket.ControlHandler.
func (r *resumption) Pong(payload []byte) (requested bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	a := &r.acks
	if !a.awaiting || string(payload) != strconv.Itoa(a.pings) {
		return false
	}
	if time.Since(a.answeredAt) > dispatchTime {
		for _, ch := range r.channels {
			ch.earlier = nil
		}
	}
	a.awaiting = false
	a.answeredAt = time.Now()
	r.window.Ponged(time.Since(a.pingedAt))
	r.confirmLocked()
	r.saveLocked(false)
	if a.probing && !r.frozen {
		r.saved.Answer()
	}
	if a.probeWanted {
		r.pingLocked()
	}
	return true
}

// CloseReceived implements websocket.ControlHandler.
func (r *resumption) CloseReceived(reason string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case reason == "heartbeat timeout": // the client has stopped reading, and reconnects
		r.undoRecentPongsLocked()
	case r.frozen:
		r.markPendingLocked()
		r.confirmLocked()
	case !r.socket.IsClosing():
		r.acks.clientLeft = true
		r.undoRecentPongsLocked()
	}
}

func (r *resumption) undoRecentPongsLocked() {
	if time.Since(r.acks.answeredAt) > dispatchTime {
		return
	}
	for _, ch := range r.channels {
		if ch.earlier != nil {
			ch.Position = *ch.earlier
		}
	}
}

// refresh saves the last ref. It also advances the positions of a client that has confirmed
// everything, which would otherwise fall behind the stream's retention.
func (r *resumption) refresh() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.acks.awaiting {
		r.markPendingLocked()
		if !r.socket.Outbox().HasUnacked() {
			r.confirmLocked()
		}
	}
	r.repeatOverduePingLocked()
	r.saveLocked(false)
}

func (r *resumption) markPendingLocked() {
	for _, ch := range r.channels {
		if ch.feed != nil {
			p := ch.feed.position()
			ch.pending = &p
		}
	}
}

func (r *resumption) confirmLocked() {
	for _, ch := range r.channels {
		if ch.pending == nil {
			continue
		}
		if ch.earlier == nil {
			ch.earlier = new(ch.Position)
		}
		ch.Position = *ch.pending
		ch.pending = nil
		ch.isConfirmed = true
	}
}
