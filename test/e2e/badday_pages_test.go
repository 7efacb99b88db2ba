//go:build browser

package e2e

import "testing"

func TestPagesSurviveBadDay(t *testing.T) {
	t.Parallel() // mostly idle
	runBadDayPages(t)
}
