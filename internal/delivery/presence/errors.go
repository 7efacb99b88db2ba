package presence

import "errors"

// ErrStarted is what Start returns when the tracker is not in the right part of
// its life.
var ErrStarted = errors.New("presence tracker was already started or stopped: create a new one")
