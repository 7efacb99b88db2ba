// Package filter defines which live statuses a subscriber asks to skip. Transports parse a
// Filter, the fan-out applies it, and checkpoints keep it across a reconnect.
package filter

import (
	"fmt"
	"time"

	"github.com/statuswire/statuswire/status"
)

// MaxConflate is the longest conflation interval.
const MaxConflate = time.Minute

// Filter selects live statuses. The zero value delivers all of them.
type Filter struct {
	// MinPriority skips statuses of a lower priority. Empty skips none.
	MinPriority status.Priority
	// Conflate delivers at most one status per subject in each interval: the newest.
	// Zero delivers every status at once.
	Conflate time.Duration
}

// Parse validates the options min_priority and conflate_ms. "" and 0 turn them off.
func Parse(minPriority string, conflateMillis int64) (Filter, error) {
	p := status.Priority(minPriority)
	if p != "" && !p.Known() {
		return Filter{}, fmt.Errorf("min_priority is %s: it must be low, normal, high or urgent", status.Quote(minPriority))
	}
	if conflateMillis < 0 || conflateMillis > MaxConflate.Milliseconds() {
		return Filter{}, fmt.Errorf("conflate_ms is %d: it must be between 0 and %d", conflateMillis, MaxConflate.Milliseconds())
	}
	return Filter{MinPriority: p, Conflate: time.Duration(conflateMillis) * time.Millisecond}, nil
}

// Passes reports whether a status of priority p meets MinPriority.
func (f Filter) Passes(p status.Priority) bool {
	return f.MinPriority == "" || p.AtLeast(f.MinPriority)
}

// PassesStored is like Passes, for the payload of a stored status, as in a snapshot. The deltas
// and events of runs always pass, as they do live. Because the headers are not available, a
// status that only looks like a delta or an event passes too.
func (f Filter) PassesStored(payload []byte) bool {
	var m status.Message
	if f.MinPriority == "" || m.UnmarshalJSON(payload) != nil || f.Passes(m.Priority) {
		return true
	}
	run := status.RunFieldsOf(payload)
	if run.Run == "" {
		return false
	}
	part, _, _ := run.Delta()
	return part != "" || len(run.Impersonates(m.Category)) > 0
}

// Common returns f if both filters are equal, and otherwise the filter that skips nothing.
func Common(f, g Filter) Filter {
	if f != g {
		return Filter{}
	}
	return f
}
