// Package filewatch detects file changes, so that secrets, keys and certificates can be
// replaced while the server runs.
//
// It polls, because no single file system event covers Kubernetes symlink swaps, network file
// systems and in-place writes. Callers call Look at the interval Every.
package filewatch

import (
	"io/fs"
	"os"
	"slices"
	"time"
)

const (
	// Every is how often to look.
	PollInterval = 500 * time.Millisecond
	// goneLooks is for how many looks a file must be away: who replaces one may take it
	// away first.
	missingPolls = 10
)

// Change is what a look has found.
type Change int

// What files may have become since they were taken last.
const (
	Unchanged Change = iota
	Reloaded         // they are others, and were read
	Missing          // one of them is not there any more
)

// Files are one or more that are read together. Not safe for concurrent use.
type Watcher struct {
	paths       []string
	loaded      []fs.FileInfo // what was read last, whatever came of it; nil for no file
	seen        []fs.FileInfo // at the last look
	stablePolls int           // since they are as they are
}

// New returns the files at the paths. What is there now counts as taken: read it
// afterwards.
func New(paths ...string) *Watcher {
	f := &Watcher{paths: paths}
	f.loaded = f.stat()
	f.seen = f.loaded
	return f
}

// Look calls read when the files are others than those that were taken last, and have been
// the same for two looks: half of a secret is a secret too. If they change while read is
// busy, the answer is None, and what it has read is to be forgotten.
func (f *Watcher) Poll(read func()) Change {
	current := f.stat()
	switch {
	case !sameFiles(current, f.seen):
		f.seen, f.stablePolls = current, 0
		return Unchanged
	case sameFiles(current, f.loaded):
		return Unchanged
	}
	f.stablePolls++
	if slices.Contains(current, nil) {
		if f.stablePolls < missingPolls {
			return Unchanged
		}
		f.loaded = current
		return Missing
	}
	read()
	if after := f.stat(); !sameFiles(after, current) {
		f.seen, f.stablePolls = after, 0
		return Unchanged
	}
	f.loaded = current
	return Reloaded
}

// stat has nil for a path that leads to no file.
func (f *Watcher) stat() []fs.FileInfo {
	all := make([]fs.FileInfo, len(f.paths))
	for i, path := range f.paths {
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
