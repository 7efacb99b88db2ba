package checkpoint

import "errors"

// ErrStarted is returned when a Keeper is started a second time, or after Stop.
var ErrStarted = errors.New("checkpoint: keeper was already started or stopped: create a new one")
