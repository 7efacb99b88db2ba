//go:build release

package e2e

import "testing"

func TestPagesSurviveLongBadDay(t *testing.T) {
	t.Parallel() // mostly idle
	runBadDayPages(t, "LONG_EVENTS=1")
}
