package edge

import (
	"errors"

	"github.com/statuswire/statuswire/status"
)

// ErrStarted is returned by Start if the service has already been started or stopped.
var ErrStarted = errors.New("edge was already started or stopped: create a new one")

// toStatusError converts a request's error to the error sent to the requester. A *status.Error
// is returned unchanged. Any other error, such as a timeout or an unresponsive directory or
// stream, is replaced by a generic retryable error.
func toStatusError(err error) *status.Error {
	var refusal *status.Error
	if errors.As(err, &refusal) {
		return refusal
	}
	return status.ErrUnavailable.Withf("the request cannot be served at the moment: try again")
}
