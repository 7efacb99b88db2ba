package e2e

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// chaosEvent is a timestamped note for diagnosing a failed chaos test.
type chaosEvent struct {
	at   time.Time
	text string
}

func newChaosEvent(format string, args ...any) chaosEvent {
	return chaosEvent{time.Now(), fmt.Sprintf(format, args...)}
}

// timeline records when a client reconnected and when it skipped statuses.
type timeline struct {
	reconnects []chaosEvent
	skips      []chaosEvent
}

func (c *timeline) addReconnect() { c.reconnects = append(c.reconnects, newChaosEvent("it is back")) }

func (c *timeline) addSkip(subject string, from, to uint64) {
	if len(c.skips) < maxFaults {
		c.skips = append(c.skips, newChaosEvent("%s goes from %d to %d", subject, from, to))
	}
}

// skipLookback is how far before a skip to look for its cause.
const skipLookback = time.Minute

// format lists the events around each skip.
func (c *timeline) format(faults []chaosEvent) string {
	var text strings.Builder
	for _, skip := range c.skips {
		all := slices.Concat(faults, c.reconnects, []chaosEvent{skip})
		slices.SortStableFunc(all, func(a, b chaosEvent) int { return a.at.Compare(b.at) })
		for _, e := range all {
			if age := skip.at.Sub(e.at); age < skipLookback && age > -skipLookback/4 {
				fmt.Fprintf(&text, "%s %s\n", e.at.Format("15:04:05.000"), e.text)
			}
		}
		text.WriteString("\n")
	}
	return text.String()
}
