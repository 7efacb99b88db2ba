package consumers

import "errors"

// ErrStarted is returned by Start after an earlier Start or Stop.
var ErrStarted = errors.New("consumers: the service was already started or stopped: create a new one")
