package runs

import (
	"strconv"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/runop"
)

// A delta costs about the same whatever its length. A busy owner therefore asks the libraries to merge
// their text for longer, so that fewer deltas carry it.

const (
	// statusesPerCore is the rate that the pace aims at. It takes about a quarter of a slow core.
	statusesPerCore = 2000
	// maxPacedCores is about how many cores one stream can keep busy.
	maxPacedCores = 4
	paceWindow    = 200 * time.Millisecond
)

// pace chooses the libraries' flush interval. It is guarded by table.mu.
type pace struct {
	field string // for an acknowledgement, as JSON; empty while the libraries' own interval applies

	targetRate float64
	wanted     time.Duration // before rounding
	measuredAt time.Time
	sent       uint64 // statuses until then
}

func newPace(cores int) pace {
	return pace{targetRate: float64(statusesPerCore * min(cores, maxPacedCores)), wanted: runop.QuietInterval}
}

// update takes the number of statuses so far.
func (p *pace) update(now time.Time, sent uint64) {
	elapsed := now.Sub(p.measuredAt)
	if elapsed < paceWindow {
		return
	}
	rate := float64(sent-p.sent) / elapsed.Seconds()
	p.measuredAt = now
	p.sent = sent
	// It falls slowly, because a stall also lowers the rate.
	const fastestFall = 0.95
	p.wanted = time.Duration(float64(p.wanted) * max(rate/p.targetRate, fastestFall))
	p.wanted = min(max(p.wanted, runop.QuietInterval), runop.BusyInterval)
	p.field = ""
	if interval := p.wanted.Round(runop.MergeSlot); interval > runop.QuietInterval {
		p.field = `"flush_ms":` + strconv.FormatInt(interval.Milliseconds(), 10)
	}
}
