package runs

import (
	"time"

	"github.com/statuswire/statuswire/status"
)

// failureWindow is how long a failed run counts. The console links to the list of the same period.
const failureWindow = 24 * time.Hour

// runCounts counts the runs of all conversations, including steps. Each number is the length of a list.
type runCounts struct {
	Open    int `json:"open"`
	Queued  int `json:"queued"`
	Waiting int `json:"waiting"`
	Silent  int `json:"silent"`
	Failed  int `json:"failed"` // or timed out, within failureWindow
}

// countRuns reads nothing from storage.
func (rd *reader) countRuns() (n runCounts) {
	rd.table.mu.Lock()
	defer rd.table.mu.Unlock()
	for r := range rd.table.open {
		rd.table.yieldLocked()
		switch {
		case r.State == status.RunWaiting:
			n.Waiting++
		case r.State != status.RunRunning: // it is starting or ending
			continue
		case r.rec.Queued:
			n.Queued++
		}
		n.Open++
		if rd.table.clock.Silent(&r.rec, r.timer) {
			n.Silent++
		}
	}
	n.Failed = rd.table.catalog.FailedSince(time.Now().Add(-failureWindow))
	return n
}
