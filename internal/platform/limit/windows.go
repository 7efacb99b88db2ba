package limit

import (
	"sync"
	"time"
)

// MaxWindowKeys is the maximum number of keys in a Windows. Beyond it, the least recently
// counted key is evicted; a per-address limit is ineffective against that many addresses
// anyway.
const MaxWindowKeys = 65536

// Windows counts events by key in a sliding window, such as failed logins by address (see
// Network) or grant changes by user. A key is stored while it has events in the window, at 8
// bytes per event. It is safe for concurrent use.
type Windows[K comparable] struct {
	name   Name
	rule   Rule
	period time.Duration

	mu     sync.Mutex // guards the fields below
	start  time.Time  // base for time offsets
	latest time.Duration
	logs   *lru[K, slidingLog] // counting an event is a use
}

// NewWindows returns Windows that allow rule.Value events per key in any period.
func NewWindows[K comparable](name Name, rule Rule, period time.Duration) *Windows[K] {
	return &Windows[K]{name: name, rule: rule, period: period, logs: newLRU[K, slidingLog]()}
}

// Check reports whether one more event is allowed, without counting it. Concurrent attempts may
// all pass, so check again right before the attempt.
func (w *Windows[K]) Check(now time.Time, key K) Result {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.checkLocked(w.advanceLocked(now), key)
}

func (w *Windows[K]) checkLocked(at time.Duration, key K) Result {
	log := w.logs.peek(key)
	if log == nil {
		return w.rule.check(w.name, 0, 1)
	}
	log.expire(at, w.period)
	return log.check(w.name, w.rule, at, w.period, 1)
}

// Take counts one event unless the Result is Refused.
func (w *Windows[K]) Take(now time.Time, key K) Result {
	w.mu.Lock()
	defer w.mu.Unlock()
	at := w.advanceLocked(now)
	v := w.checkLocked(at, key)
	if !v.Refused() {
		w.addLocked(at, key)
	}
	return v
}

// Usage returns the key's current usage.
func (w *Windows[K]) Usage(now time.Time, key K) Usage {
	w.mu.Lock()
	defer w.mu.Unlock()
	u := Usage{Name: w.name, Limit: w.rule.Value, DryRun: w.rule.DryRun}
	at := w.advanceLocked(now)
	if log := w.logs.peek(key); log != nil {
		log.expire(at, w.period)
		u.Used = log.count
	}
	return u
}

// Add counts one event.
func (w *Windows[K]) Add(now time.Time, key K) { w.AddMany(now, key, 1) }

// AddMany counts n events, such as those reported by another node.
func (w *Windows[K]) AddMany(now time.Time, key K, n int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	at := w.advanceLocked(now)
	for range min(n, max(1, w.rule.Value)) { // the log holds no more
		w.addLocked(at, key)
	}
}

func (w *Windows[K]) addLocked(at time.Duration, key K) {
	log := w.logs.use(key)
	log.expire(at, w.period)
	log.add(at, max(1, w.rule.Value))
}

// Prune removes keys with no events in the window. Check and Add also prune, so Prune is needed
// only to free memory while idle.
func (w *Windows[K]) Prune(now time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.advanceLocked(now)
}

// Len returns the number of stored keys.
func (w *Windows[K]) Len() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.logs.keys)
}

// advanceLocked converts now to an offset and drops expired keys.
func (w *Windows[K]) advanceLocked(now time.Time) time.Duration {
	if w.start.IsZero() {
		w.start = now
	}
	w.latest = max(w.latest, now.Sub(w.start))
	w.logs.evictWhile(func(log *slidingLog) bool { return w.latest-log.newest(1) >= w.period })
	return w.latest
}
