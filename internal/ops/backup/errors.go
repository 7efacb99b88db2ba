package backup

import "errors"

// Errors for a file that cannot be restored. They are returned before any data is changed.
var (
	// ErrCorrupt means that the file is not a backup, or is truncated or modified.
	ErrCorrupt = errors.New("the backup is truncated or corrupt")
	// ErrNewerVersion means that a later version wrote the file.
	ErrNewerVersion = errors.New("this backup was written by a later version: restore it with that one")
	// ErrWrongIssuer means that a server with different keys wrote the file.
	ErrWrongIssuer = errors.New("this backup was made by a server with different keys: copy that server's keys directory into the data directory and restart")
)

// errStarted is returned by Start after an earlier Start or Stop.
var errStarted = errors.New("backup: the service was already started or stopped: create a new one")
