// Package durable syncs a stream's acknowledged writes to disk on demand. nats-server has a
// single sync_interval for all streams and no API to sync one. Files and Tail therefore sync the
// server's files through their own file descriptors, and Streams does so on a majority of a
// cluster's nodes. See ADR 0065.
package durable

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"syscall"
	"time"
)

// parallelSyncs lets the file system commit several files at once.
const parallelSyncs = 8

// Files syncs directory trees that another component writes to. It skips what has not changed
// since the previous call, so concurrent callers share one sync. Safe for concurrent use.
type Files struct {
	// Since excludes files that were last modified earlier. Zero excludes none.
	Since time.Time

	mu     sync.Mutex
	synced map[string]fs.FileInfo // by path, as of just before the last successful sync
}

// Sync returns when everything that was written below dir before the call is on disk, with the
// directory entries that lead to it from dir's parent.
func (f *Files) Sync(dir string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	found := map[string]fs.FileInfo{}
	changed := map[string]bool{}
	// The separator makes WalkDir follow dir if it is a symbolic link.
	err := filepath.WalkDir(dir+string(filepath.Separator), func(path string, entry fs.DirEntry, err error) error {
		path = filepath.Clean(path)
		var info fs.FileInfo
		if err == nil {
			info, err = entry.Info()
		}
		switch {
		case errors.Is(err, fs.ErrNotExist) && len(found) > 0: // removed during the walk
			return nil
		case err != nil:
			return err
		case !info.IsDir() && (!info.Mode().IsRegular() || info.ModTime().Before(f.Since)):
			return nil
		}
		found[path] = info
		if old := f.synced[path]; old == nil || !os.SameFile(old, info) {
			changed[path] = true
			changed[filepath.Dir(path)] = true
		} else if old.Size() != info.Size() || !old.ModTime().Equal(info.ModTime()) {
			changed[path] = true
		}
		return nil
	})
	if err == nil {
		err = syncAll(changed)
	}
	if err == nil {
		f.synced = found
	}
	return err
}

func syncAll(paths map[string]bool) (err error) {
	results := make(chan error, len(paths))
	slots := make(chan struct{}, parallelSyncs)
	for path := range paths {
		slots <- struct{}{}
		go func() {
			results <- SyncPath(path)
			<-slots
		}()
	}
	for range paths {
		if result := <-results; err == nil && !errors.Is(result, fs.ErrNotExist) {
			err = result
		}
	}
	return err
}

// SyncPath syncs one file, or one directory where the file system can do that.
func SyncPath(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	mode := os.O_RDONLY
	if runtime.GOOS == "windows" {
		if info.IsDir() {
			return nil
		}
		mode = os.O_RDWR
	}
	file, err := os.OpenFile(path, mode, 0)
	if err != nil {
		return err
	}
	defer file.Close()
	err = file.Sync()
	if info.IsDir() && (errors.Is(err, syscall.EINVAL) || errors.Is(err, errors.ErrUnsupported)) {
		return nil
	}
	return err
}
