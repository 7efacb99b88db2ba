package peers

import "time"

const (
	// skewWindow is how long another node's clock is sampled before its skew is evaluated.
	skewWindow = 10 * time.Second
	// maxClockSkew is a skew that NTP-synchronized machines in one data center never reach.
	maxClockSkew = 2 * time.Second
)

// skewDetector estimates another node's clock offset from its hello messages. Transit delays,
// which are long after a stall, only ever make the remote clock appear behind, so the largest
// offset in each window is the best estimate.
type skewDetector struct {
	windowStart time.Time // by the local clock
	ahead       time.Duration
	reported    bool // the current skew has been reported
}

// observe records the remote time from a hello received at now. newlySkewed is true when the
// offset first exceeds maxClockSkew.
func (d *skewDetector) observe(now, remote time.Time) (ahead time.Duration, newlySkewed bool) {
	if remote.IsZero() {
		return 0, false // the hello has no timestamp
	}
	offset := remote.Sub(now)
	if d.windowStart.IsZero() {
		d.windowStart = now
		d.ahead = offset
	}
	d.ahead = max(d.ahead, offset)
	if now.Sub(d.windowStart) < skewWindow {
		return 0, false
	}
	ahead = d.ahead
	d.windowStart = now
	d.ahead = offset
	differs := ahead.Abs() > maxClockSkew
	newlySkewed = differs && !d.reported
	d.reported = differs
	return ahead, newlySkewed
}
