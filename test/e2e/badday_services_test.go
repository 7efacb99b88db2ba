//go:build e2e

package e2e

import (
	"testing"
	"time"
)

func TestServicesSurviveBadDay(t *testing.T) {
	t.Parallel()
	// The head start is enough for three logins to time out.
	testServicesSurviveBadDay(t, serviceTimers{reconnectWait: 100 * time.Millisecond, headStart: 7 * time.Second})
}
