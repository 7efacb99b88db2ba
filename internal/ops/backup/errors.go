package backup

import "errors"

// Why a file cannot be restored. Nothing has been touched then.
var (
	// ErrDamaged: it is no backup, or a part of it is missing or has changed.
	ErrDamaged = errors.New("this is no whole backup: it was cut, or has changed since it was written")
	// ErrNewer: it was written by a later version.
	ErrNewer = errors.New("this backup was written by a later version: restore it with that one")
	// ErrForeign: it was not written by a server with these keys.
	ErrForeign = errors.New("this backup was not made by a server with these keys: put the folder keys that belongs to it into the data folder, and start the server anew")
)

// What a Service returns when it is not in the right part of its life.
var errStarted = errors.New("backup: it was started or stopped before: make a new one")
