package presence

import "errors"

// ErrStarted is returned by Start if the tracker has already been started or stopped.
var ErrStarted = errors.New("presence tracker was already started or stopped: create a new one")
