package peers

import "time"

const (
	// clockEvery is how long another node's clock is looked at before it is judged.
	skewWindow = 10 * time.Second
	// clocksDiffer is by how much two of one machine room never do that ask a time server.
	maxClockSkew = 2 * time.Second
)

// clock is what the hellos of another node tell of its clock. Each is on its way for a while,
// and behind a standstill for long, which makes that clock look late and never early: so of
// those in a while the one counts that looks least late.
type skewDetector struct {
	windowStart time.Time // when the while began, by this node
	ahead       time.Duration
	reported    bool // that it differs
}

// hears takes in what the other clock shows in a hello that comes now. news is true when it
// differs and did not before.
func (c *skewDetector) observe(now, remote time.Time) (ahead time.Duration, newlySkewed bool) {
	if remote.IsZero() {
		return 0, false // it does not say
	}
	offset := remote.Sub(now)
	if c.windowStart.IsZero() {
		c.windowStart, c.ahead = now, offset
	}
	c.ahead = max(c.ahead, offset)
	if now.Sub(c.windowStart) < skewWindow {
		return 0, false
	}
	ahead = c.ahead
	c.windowStart, c.ahead = now, offset
	differs := ahead.Abs() > maxClockSkew
	newlySkewed, c.reported = differs && !c.reported, differs
	return ahead, newlySkewed
}
