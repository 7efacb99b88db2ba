package consumers

import "errors"

// ErrStarted is what a second Start returns, also after Stop.
var ErrStarted = errors.New("consumers: the service was already started or stopped: create a new one")
