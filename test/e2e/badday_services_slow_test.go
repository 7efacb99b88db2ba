//go:build release

package e2e

import (
	"testing"
	"time"
)

func TestServicesSurviveBadDayWithDefaultTimers(t *testing.T) {
	t.Parallel()
	// The downtime exceeds the ten attempts that nats.js makes by default.
	testServicesSurviveBadDay(t, serviceTimers{downtime: 25 * time.Second, headStart: 20 * time.Second})
}
