package backup

import "errors"

// Why a file cannot be restored. Nothing has been touched then.
var (
	// ErrDamaged: it is no backup, or a part of it is missing or has changed.
	ErrCorrupt = errors.New("the backup is truncated or corrupt")
	// ErrNewer: it was written by a later version.
	ErrNewerVersion = errors.New("this backup was written by a later version: restore it with that one")
	// ErrForeign: it was not written by a server with these keys.
	ErrWrongIssuer = errors.New("this backup was made by a server with different keys: copy that server's keys directory into the data directory and restart")
)

// What a Service returns when it is not in the right part of its life.
var errStarted = errors.New("backup: the service was already started or stopped: create a new one")
