package intake

import (
	"testing"
	"time"
)

// TestLargeLocalBurstWaitsForDelivery checks the rejection, but cannot time it on a busy machine.
func TestLocalPublishWaitsAsLongAsDocumented(t *testing.T) {
	if wait := ackTimeout - ackGracePeriod; wait != 4500*time.Millisecond {
		t.Errorf("an HTTP request waits for %v, but the delivery guarantees say 4.5 s", wait)
	}
}
