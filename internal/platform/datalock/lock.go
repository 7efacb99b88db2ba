// Package datalock locks a data directory so that only one server uses it.
package datalock

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// errLocked is returned by lockFile if another process holds the lock.
var errLocked = errors.New("locked by another process")

// Lock locks the data directory, because two servers would corrupt the streams. The kernel
// releases the lock when the process exits for any reason.
func Lock(dir string) (unlock func(), err error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("cannot create the data directory: %w", err)
	}
	file, err := os.OpenFile(filepath.Join(dir, "lock"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fmt.Errorf("cannot lock the data directory: %w", err)
	}
	err = lockAfterProbe(file)
	if err == nil {
		return func() { file.Close() }, nil
	}
	file.Close()
	if errors.Is(err, errLocked) {
		return nil, fmt.Errorf("another server is using the data directory %s: stop it, or choose another directory with --data", dir)
	}
	return nil, fmt.Errorf("cannot lock the data directory %s: %w", dir, err)
}
