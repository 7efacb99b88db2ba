package safefile

import (
	"io/fs"
	"os"
	"slices"
	"time"
)

const (
	// PollInterval is how often callers should call Poll.
	PollInterval = 500 * time.Millisecond
	// missingPolls is how many polls a file must be absent for before it is reported, because
	// replacing a file may remove it briefly.
	missingPolls = 10
)

// Change is the result of Poll.
type Change int

// Results of Poll, relative to the last load.
const (
	Unchanged Change = iota
	Reloaded         // the files changed and were read
	Failed           // the files changed and could not be read, or now fail for another reason
	Missing          // one of the files no longer exists
)

// Watcher detects changes of files that are read together, so that secrets, keys and certificates can be
// replaced while the server runs.
//
// It polls, because no single file system event covers Kubernetes symlink swaps, network file
// systems and in-place writes. Callers call Poll every PollInterval.
//
// It is not safe for concurrent use.
type Watcher struct {
	paths       []string
	loaded      []fs.FileInfo // state at the last load, successful or not; nil if missing
	failure     error         // of the last load
	seen        []fs.FileInfo // state at the last poll
	stablePolls int           // polls since the state last changed
}

// NewWatcher returns a Watcher for the paths. Their current state counts as loaded, so read them after
// this call.
func NewWatcher(paths ...string) *Watcher {
	f := &Watcher{paths: paths}
	f.loaded = f.stat()
	f.seen = f.loaded
	return f
}

// Poll calls read if the files have changed since the last load and have been stable for two
// polls, because a partly written secret can look valid. If they change during read, Poll
// returns Unchanged and the caller must discard what it read.
//
// After an error it calls read in every poll, because the remedy need not change the files: it can be
// another owner, a directory's mode or a free descriptor. The same error is reported only once.
func (w *Watcher) Poll(read func() error) (Change, error) {
	current := w.stat()
	isLoaded := sameFiles(current, w.loaded)
	switch {
	case !sameFiles(current, w.seen):
		w.seen = current
		w.stablePolls = 0
		return Unchanged, nil
	case isLoaded && w.failure == nil:
		return Unchanged, nil
	}
	w.stablePolls++
	if slices.Contains(current, nil) {
		if w.stablePolls < missingPolls {
			return Unchanged, nil
		}
		w.loaded = current
		w.failure = nil
		return Missing, nil
	}
	err := read()
	if after := w.stat(); !sameFiles(after, current) {
		w.seen = after
		w.stablePolls = 0
		return Unchanged, nil
	}
	previous := w.failure
	w.loaded = current
	w.failure = err
	switch {
	case err == nil:
		return Reloaded, nil
	case isLoaded && err.Error() == previous.Error():
		return Unchanged, nil
	}
	return Failed, err
}

// stat returns each path's file info, or nil for a missing file.
func (w *Watcher) stat() []fs.FileInfo {
	all := make([]fs.FileInfo, len(w.paths))
	for i, path := range w.paths {
		if info, err := os.Stat(path); err == nil {
			all[i] = info
		}
	}
	return all
}

func sameFiles(a, b []fs.FileInfo) bool {
	return slices.EqualFunc(a, b, func(a, b fs.FileInfo) bool {
		if a == nil || b == nil {
			return a == nil && b == nil
		}
		return os.SameFile(a, b) && a.Size() == b.Size() && a.ModTime().Equal(b.ModTime()) && a.Mode() == b.Mode()
	})
}
