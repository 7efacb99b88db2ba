package sendqueue

import (
	"context"
	"sync/atomic"
	"time"
)

// quickPong is the round trip below which a full window doubles. Above it, the window halves.
const quickPong = time.Second

// ReplayPolicy is how a transport paces its replays.
type ReplayPolicy struct {
	// Size is the first and smallest window, in the unit that the transport passes to Add.
	Size int64
	// MaxDoublings is how often the window may double. With 0, its size is fixed.
	MaxDoublings int
	// RecheckInterval is how often Wait asks again while the pong is missing. With 0, it never does.
	RecheckInterval time.Duration
}

// ReplayWindow keeps a replay at the pace at which the client reads it. Packages clientconn and
// phoenix use it; they send the pings and receive the pongs.
//
// The send queue cannot do this, because a proxy may buffer a whole replay for a slow client. The
// replies to that client's heartbeats would wait behind it, and time out. So a connection replays one
// window per ping, and at most two windows are on their way:
//
//	window ─▶ ping ─▶ window ─▶ wait for the pong ─▶ ping ─▶ window ─▶ …
//
// It counts what one connection has replayed since its last ping. Check and Ponged need the
// lock that guards the connection's pings. The other methods are safe for concurrent use.
type ReplayWindow struct {
	// Policy must be set before the first use.
	Policy *ReplayPolicy

	used      atomic.Int64
	doublings int
	nextPong  chan struct{} // closed by the next pong; nil without waiters
}

// Add counts replayed data.
func (w *ReplayWindow) Add(amount int64) { w.used.Add(amount) }

// Pinged begins the next window.
func (w *ReplayWindow) Pinged() { w.used.Store(0) }

// Ponged wakes the replays that wait. If there are none, the size has held nothing back, and stays.
func (w *ReplayWindow) Ponged(roundTrip time.Duration) {
	if w.nextPong == nil {
		return
	}
	close(w.nextPong)
	w.nextPong = nil
	if roundTrip < quickPong {
		w.doublings = min(w.doublings+1, w.Policy.MaxDoublings)
	} else {
		w.doublings = max(w.doublings-1, 0)
	}
}

// Check returns a channel if a replay must wait for the pong that the connection expects. Otherwise
// the replay may continue, after a ping if needsPing is set.
func (w *ReplayWindow) Check(expectsPong bool) (pong <-chan struct{}, needsPing bool) {
	isFull := w.used.Load() >= w.Policy.Size<<w.doublings
	if !isFull || !expectsPong {
		return nil, isFull
	}
	if w.nextPong == nil {
		w.nextPong = make(chan struct{})
	}
	return w.nextPong, false
}

// Wait blocks until admit returns nil, or fails if ctx ends while it waits. admit calls Check, sends
// the ping if one is needed, and returns the channel.
func (w *ReplayWindow) Wait(ctx context.Context, admit func() (pong <-chan struct{})) error {
	for pong := admit(); pong != nil; pong = admit() {
		var recheck <-chan time.Time
		if interval := w.Policy.RecheckInterval; interval > 0 {
			recheck = time.After(interval)
		}
		select {
		case <-pong:
		case <-recheck:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}
