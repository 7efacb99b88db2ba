// Package datalock locks a data directory so that only one server uses it.
package datalock

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
)

// errLocked is returned by lockFile if another process holds the lock.
var errLocked = errors.New("locked by another process")

// Lock locks the data directory, because two servers would corrupt the streams. The kernel
// releases the lock when the process exits for any reason. A lock that an embedding program has taken
// by itself counts for one server.
func Lock(dir string) (unlock func(), err error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("cannot create the data directory: %w", err)
	}
	file, err := os.OpenFile(filepath.Join(dir, "lock"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fmt.Errorf("cannot lock the data directory: %w", err)
	}
	unlock, err = claim(file)
	if err == nil {
		return unlock, nil
	}
	file.Close()
	if errors.Is(err, errLocked) {
		return nil, fmt.Errorf("another server is using the data directory %s: stop it, or choose another directory with --data", dir)
	}
	return nil, fmt.Errorf("cannot lock the data directory %s: %w", dir, err)
}

// claimed has the lock files of this process's servers.
var claimed = struct {
	sync.Mutex
	files map[*os.File]os.FileInfo
}{files: map[*os.File]os.FileInfo{}}

func claim(file *os.File) (unlock func(), err error) {
	info, err := file.Stat()
	if err != nil {
		return nil, err
	}
	claimed.Lock()
	defer claimed.Unlock()
	for _, other := range claimed.files {
		if os.SameFile(info, other) {
			return nil, errLocked
		}
	}
	if err := lockAfterProbe(file); err != nil && !isLockedByThisProcess(info) {
		return nil, err
	}
	claimed.files[file] = info
	return func() {
		claimed.Lock()
		defer claimed.Unlock()
		delete(claimed.files, file)
		file.Close()
	}, nil
}
