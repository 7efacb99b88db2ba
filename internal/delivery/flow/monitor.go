package flow

import (
	"log/slog"
	"sync"
	"time"
)

// LongWait is how long a status must wait for the Window to count as a sign of overload.
const LongWait = 500 * time.Millisecond

const calmTime = 500 * time.Millisecond

// Monitor logs the start and the end of each overload, and measures their duration. An overload
// ends calmTime after its last sign. It is safe for concurrent use.
type Monitor struct {
	log *slog.Logger

	mu                        sync.Mutex  // guards the fields below
	timer                     *time.Timer // nil unless overloaded
	first, last               time.Time   // signs of the current overload
	rejected, dropped         int
	loggedFull, loggedDiscard bool
	earlier                   time.Duration
}

// NewMonitor returns a Monitor that writes to log.
func NewMonitor(log *slog.Logger) *Monitor { return &Monitor{log: log} }

// Report records a sign of overload: a LongWait, or statuses that were rejected or, without a
// reply, dropped. busiest names a conversation for the log.
func (m *Monitor) Report(rejected, dropped int, busiest func() string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.extendLocked(busiest)
	if dropped > 0 && !m.loggedFull {
		m.loggedFull = true
		m.log.Error("overloaded: the backlog is full, dropping statuses that have no reply subject; publish with acknowledgements", "busiest_conversation", busiest())
	}
	m.rejected += rejected
	m.dropped += dropped
}

// Discarded records a status that has waited, and may no longer be stored. It counts as rejected if
// its publisher gets a reply, and otherwise as dropped.
func (m *Monitor) Discarded(replied bool, conversation, reason string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.extendLocked(func() string { return conversation })
	if !m.loggedDiscard {
		m.loggedDiscard = true
		m.log.Warn("discarding waiting statuses that a revoked key may have sent", "conversation", conversation, "reason", reason)
	}
	if replied {
		m.rejected++
	} else {
		m.dropped++
	}
}

func (m *Monitor) extendLocked(busiest func() string) {
	m.last = time.Now()
	if m.timer == nil {
		m.first = m.last
		m.timer = time.AfterFunc(calmTime, m.check)
		m.log.Warn("overloaded: statuses arrive faster than they can be stored and delivered; delaying or rejecting the heaviest publishers", "busiest_conversation", busiest())
	}
}

func (m *Monitor) check() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if left := calmTime - time.Since(m.last); left > 0 && m.timer != nil {
		m.timer.Reset(left)
		return
	}
	m.endLocked()
}

func (m *Monitor) endLocked() {
	if m.timer == nil {
		return
	}
	m.timer.Stop()
	duration := time.Since(m.first)
	m.log.Info("the overload has ended", "duration", duration.Round(time.Millisecond), "rejected", m.rejected, "dropped", m.dropped)
	m.earlier += duration
	m.timer = nil
	m.rejected = 0
	m.dropped = 0
	m.loggedFull = false
	m.loggedDiscard = false
}

// Stop ends the current overload, if any.
func (m *Monitor) Stop() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.endLocked()
}

// Total returns the duration of all overloads, including the current one.
func (m *Monitor) Total() time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.timer == nil {
		return m.earlier
	}
	return m.earlier + time.Since(m.first)
}
