package peers

import "time"

const (
	// clockEvery is how long another node's clock is looked at before it is judged.
	clockEvery = 10 * time.Second
	// clocksDiffer is by how much two of one machine room never do that ask a time server.
	clocksDiffer = 2 * time.Second
)

// clock is what the hellos of another node tell of its clock. Each is on its way for a while,
// and behind a standstill for long, which makes that clock look late and never early: so of
// those in a while the one counts that looks least late.
type clock struct {
	since time.Time // when the while began, by this node
	ahead time.Duration
	told  bool // that it differs
}

// hears takes in what the other clock shows in a hello that comes now. news is true when it
// differs and did not before.
func (c *clock) hears(now, shows time.Time) (ahead time.Duration, news bool) {
	if shows.IsZero() {
		return 0, false // it does not say
	}
	this := shows.Sub(now)
	if c.since.IsZero() {
		c.since, c.ahead = now, this
	}
	c.ahead = max(c.ahead, this)
	if now.Sub(c.since) < clockEvery {
		return 0, false
	}
	ahead = c.ahead
	c.since, c.ahead = now, this
	differs := ahead.Abs() > clocksDiffer
	news, c.told = differs && !c.told, differs
	return ahead, news
}
