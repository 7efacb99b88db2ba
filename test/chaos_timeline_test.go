//go:build e2e

package test

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// event is something that happened in a chaos test, for who looks for the cause of a fault.
type chaosEvent struct {
	at   time.Time
	text string
}

func newChaosEvent(format string, args ...any) chaosEvent {
	return chaosEvent{time.Now(), fmt.Sprintf(format, args...)}
}

// course is when a client came back, and when it left something out.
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

// beforeLeaps is how long before a status is left out that may have had its cause.
const skipLookback = time.Minute

// tell is what happened around each time that the client left something out.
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
