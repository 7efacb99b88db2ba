package flow

import (
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

const (
	// Heavy senders wait while the fan-out has this many statuses queued, and light senders at
	// lightDeliveryLimit. Both are far below the length at which it drops.
	deliveryLimit      = 256
	lightDeliveryLimit = 2048
	// lossTimeout is how long a full window waits for a reply. A stream that fails or changes
	// its leader sends none.
	lossTimeout = 250 * time.Millisecond
	// pollInterval is how often a waiter checks the fan-out's queues.
	pollInterval = time.Millisecond
)

// Window limits the statuses between admission and delivery. All amounts are in units of Cost.
// It is safe for concurrent use.
type Window struct {
	size       int64
	delivery   func() int
	lacksSpace func() bool

	queued          atomic.Int64 // admitted, but not yet sent
	sent, confirmed atomic.Int64 // totals; written under mu
	undelivered     atomic.Int64 // the last result of delivery
	storageOnly     atomic.Bool
	isHeld          atomic.Bool // the last result of lacksSpace

	turn      chan struct{} // held by the first waiter; the others queue in order
	yieldedAt int64         // a value of sent; guarded by turn
	changed   chan struct{}

	mu         sync.Mutex // guards the fields below
	marked     int64      // sent at the last marker
	progressAt time.Time  // of the last marker or confirmation
}

// NewWindow returns a window of the given size. delivery returns the number of stored statuses
// that wait for the fan-out, and must not block.
func NewWindow(size int, delivery func() int) *Window {
	return &Window{size: int64(size), delivery: delivery, lacksSpace: func() bool { return false }, turn: make(chan struct{}, 1), changed: make(chan struct{}, 1)}
}

// HeldWhile makes heavy senders wait while lacksSpace returns true. It is asked at least once per Turn, and must
// not block. Call HeldWhile before any other method. It returns w.
func (w *Window) HeldWhile(lacksSpace func() bool) *Window {
	if lacksSpace != nil {
		w.lacksSpace = lacksSpace
	}
	return w
}

func (w *Window) observe() {
	w.undelivered.Store(int64(w.delivery()))
	w.isHeld.Store(w.lacksSpace())
}

func (w *Window) inFlight() int64 { return w.sent.Load() - w.confirmed.Load() }

// Open reports whether any sender may go ahead without calling Wait.
func (w *Window) Open() bool { return len(w.turn) == 0 && w.hasSpace() }

func (w *Window) hasSpace() bool {
	isDelivered := w.undelivered.Load() < deliveryLimit || w.storageOnly.Load()
	return w.inFlight()+w.queued.Load() < w.size && isDelivered && !w.isHeld.Load()
}

// OpenForLight reports whether a light sender may go ahead of those that wait.
func (w *Window) OpenForLight() bool {
	return w.inFlight() < 2*w.size+Turn && w.queued.Load() < 4*w.size && w.undelivered.Load() < lightDeliveryLimit
}

// IgnoreDelivery sets whether only storage limits the window. The fan-out may then have to drop
// statuses, and read them from the stream later.
func (w *Window) IgnoreDelivery(ignore bool) { w.storageOnly.Store(ignore) }

// Queued records admitted statuses that are not sent yet. A negative cost removes them.
func (w *Window) Queued(cost int) {
	w.queued.Add(int64(cost))
	if cost < 0 {
		pause.Wake(w.changed)
	}
}

// Sent records a status that is about to be sent to the stream. Now and then it returns a marker
// other than 0, which the caller passes to Confirm when the stream has replied to that status.
func (w *Window) Sent(cost int) (marker int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	sent := w.sent.Add(int64(cost))
	if sent-w.marked < min(Turn, w.size/2) {
		return 0
	}
	w.marked = sent
	w.progressAt = time.Now()
	return sent
}

// Confirm records that the stream has processed everything up to the marker.
func (w *Window) Confirm(marker int64) {
	w.observe()
	w.mu.Lock()
	defer w.mu.Unlock()
	if marker > w.confirmed.Load() && marker <= w.marked {
		w.confirmed.Store(marker)
		w.progressAt = time.Now()
		pause.Wake(w.changed)
	}
}

// Wait waits behind the earlier callers until the window has space, and then calls send, which
// may forward a Turn. It reports false if done is closed or the timeout, which may be nil, comes
// first. The next caller waits until send returns.
func (w *Window) Wait(done <-chan struct{}, timeout <-chan time.Time, send func()) bool {
	select {
	case w.turn <- struct{}{}:
		defer func() { <-w.turn }()
	case <-done:
		return false
	case <-timeout:
		return false
	}
	// On a saturated machine, goroutines that were preempted or have network input wait in Go's
	// global queue for as long as others keep waking each other. Yielding lets them go first.
	if sent := w.sent.Load(); sent-w.yieldedAt >= w.size {
		w.yieldedAt = sent
		runtime.Gosched()
	}
	for w.refresh(); !w.hasSpace(); w.refresh() {
		select {
		case <-w.changed:
		case <-time.After(pollInterval):
		case <-done:
			return false
		case <-timeout:
			return false
		}
	}
	send()
	return true
}

func (w *Window) refresh() {
	w.observe()
	w.mu.Lock()
	defer w.mu.Unlock()
	if time.Since(w.progressAt) >= lossTimeout {
		w.confirmed.Store(w.marked)
	}
}
