package metrics

import "time"

// Connection tracks the metrics of one client connection. The zero value is a no-op. It is not
// safe for concurrent use; only the goroutine that reads the socket may use it.
type Connection struct {
	metrics       *Metrics // nil after Close
	opened        time.Time
	changes       int
	minute        int // minute of the last change, counted from opened
	minuteChanges int // changes in that minute
}

// Connect records a new connection. The caller must Close the result.
func (m *Metrics) Connect(now time.Time) Connection {
	if m == nil {
		return Connection{}
	}
	m.connections.Inc()
	return Connection{metrics: m, opened: now}
}

// Changed counts a subscription change, as defined by limits.subscription_changes. It does not
// allocate.
func (c *Connection) Changed(now time.Time) {
	if c.metrics == nil {
		return
	}
	if minute := int(now.Sub(c.opened) / time.Minute); minute != c.minute {
		c.observeMinute()
		c.minute = minute
	}
	c.changes++
	c.minuteChanges++
}

// Close records the end of the connection. Later calls do nothing.
func (c *Connection) Close(now time.Time) {
	m := c.metrics
	if m == nil {
		return
	}
	c.observeMinute()
	c.metrics = nil
	m.connections.Dec()
	m.duration.Observe(now.Sub(c.opened).Seconds())
	m.changes.Observe(float64(c.changes))
}

func (c *Connection) observeMinute() {
	if c.minuteChanges > 0 {
		c.metrics.changesPerMinute.Observe(float64(c.minuteChanges))
		c.minuteChanges = 0
	}
}
