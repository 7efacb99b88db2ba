package runop

import (
	"fmt"
	"strings"
	"time"

	"github.com/statuswire/statuswire/status"
)

// A status.Error has no field for a delay, and a new one would break programs that write its
// literals. Inside the server, the delay is therefore the end of the description.
const heldSuffix = ": try again in "

// HeldError is the refusal of a job's start while another worker holds the run.
func HeldError(run string, wait time.Duration) *status.Error {
	return status.ErrRunHeld.Withf("another worker holds run %q%s%d s", run, heldSuffix, max((wait+time.Second-1)/time.Second, 1))
}

// HeldSeconds returns the delay of a HeldError, and 0 for other errors.
func HeldSeconds(e *status.Error) (seconds int) {
	if !e.Is(status.ErrRunHeld) {
		return 0
	}
	if i := strings.LastIndex(e.Description, heldSuffix); i >= 0 {
		_, _ = fmt.Sscan(e.Description[i+len(heldSuffix):], &seconds) // otherwise the minimum applies
	}
	return max(seconds, 1)
}
