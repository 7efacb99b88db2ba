package phoenix

import (
	"context"
	"time"
)

// A client times out if the reply to a heartbeat or a join waits behind a long replay, which a
// proxy may have buffered. So a socket replays one window of batches per ping, and at most two
// windows are on their way. The pongs also save the progress for the next socket.

const (
	minWindowBatches = 2 // of about 16 KiB each
	maxDoublings     = 6
	// quickPong is the round trip below which a full window doubles. Above it, the window halves.
	quickPong = time.Second
	// pongTimeout is when a ping is repeated. A client that has answered none by then is no longer paced.
	pongTimeout = 3 * time.Second
)

// replayWindow is guarded by resumption.mu.
type replayWindow struct {
	batches   int // since the last ping
	doublings int
	reopened  chan struct{} // closed by the next pong; nil without waiters
}

// reopen records a pong.
func (w *replayWindow) reopen(roundTrip time.Duration) {
	if w.reopened == nil {
		return
	}
	close(w.reopened)
	w.reopened = nil
	if roundTrip < quickPong {
		w.doublings = min(w.doublings+1, maxDoublings)
	} else {
		w.doublings = max(w.doublings-1, 0)
	}
}

// paceReplay blocks until a replay may deliver its next batch, or ctx ends.
func (r *resumption) paceReplay(ctx context.Context) error {
	for reopened := r.takeBatch(); reopened != nil; reopened = r.takeBatch() {
		select {
		case <-reopened:
		case <-time.After(pongTimeout):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// takeBatch counts a batch and returns nil, or returns what to wait for.
func (r *resumption) takeBatch() <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	w := &r.window
	a := &r.acks
	isFull := w.batches >= minWindowBatches<<w.doublings
	ignoresPings := !a.answersPings() && time.Since(a.pingedAt) >= pongTimeout
	if isFull && a.awaiting && !ignoresPings {
		r.repeatOverduePingLocked()
		if w.reopened == nil {
			w.reopened = make(chan struct{})
		}
		return w.reopened
	}
	if isFull || a.pings == 0 { // the first ping goes ahead of the replay, so that its pong is prompt
		r.pingLocked()
	}
	w.batches++
	return nil
}
