package edge

import (
	"errors"

	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/status"
)

// ErrStarted is returned by Start if the service has already been started or stopped.
var ErrStarted = errors.New("edge was already started or stopped: create a new one")

func toStatusError(err error) *status.Error {
	return clienterr.Public(err, "the request cannot be served at the moment: try again")
}
