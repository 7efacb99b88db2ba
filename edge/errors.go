package edge

import (
	"errors"

	"github.com/statuswire/statuswire/status"
)

// ErrStarted is what Start returns when the service is not in the right part of
// its life.
var ErrStarted = errors.New("edge was already started or stopped: create a new one")

// refusalOf maps each error of a request to what the asker is told. Errors of
// the table of wire errors go as they are; everything else, a directory or a
// stream that does not answer, a timeout, is hidden behind one that is passing.
func toStatusError(err error) *status.Error {
	var refusal *status.Error
	if errors.As(err, &refusal) {
		return refusal
	}
	return status.ErrUnavailable.Withf("the request cannot be served at the moment: try again")
}
