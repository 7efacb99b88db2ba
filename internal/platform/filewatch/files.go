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
	Every = 500 * time.Millisecond
	// goneLooks is for how many looks a file must be away: who replaces one may take it
	// away first.
	goneLooks = 10
)

// Change is what a look has found.
type Change int

// What files may have become since they were taken last.
const (
	None Change = iota
	Read        // they are others, and were read
	Gone        // one of them is not there any more
)

// Files are one or more that are read together. Not safe for concurrent use.
type Files struct {
	paths []string
	taken []fs.FileInfo // what was read last, whatever came of it; nil for no file
	seen  []fs.FileInfo // at the last look
	looks int           // since they are as they are
}

// New returns the files at the paths. What is there now counts as taken: read it
// afterwards.
func New(paths ...string) *Files {
	f := &Files{paths: paths}
	f.taken = f.stat()
	f.seen = f.taken
	return f
}

// Look calls read when the files are others than those that were taken last, and have been
// the same for two looks: half of a secret is a secret too. If they change while read is
// busy, the answer is None, and what it has read is to be forgotten.
func (f *Files) Look(read func()) Change {
	now := f.stat()
	switch {
	case !same(now, f.seen):
		f.seen, f.looks = now, 0
		return None
	case same(now, f.taken):
		return None
	}
	f.looks++
	if slices.Contains(now, nil) {
		if f.looks < goneLooks {
			return None
		}
		f.taken = now
		return Gone
	}
	read()
	if after := f.stat(); !same(after, now) {
		f.seen, f.looks = after, 0
		return None
	}
	f.taken = now
	return Read
}

// stat has nil for a path that leads to no file.
func (f *Files) stat() []fs.FileInfo {
	all := make([]fs.FileInfo, len(f.paths))
	for i, path := range f.paths {
		if info, err := os.Stat(path); err == nil {
			all[i] = info
		}
	}
	return all
}

func same(a, b []fs.FileInfo) bool {
	return slices.EqualFunc(a, b, func(a, b fs.FileInfo) bool {
		if a == nil || b == nil {
			return a == nil && b == nil
		}
		return os.SameFile(a, b) && a.Size() == b.Size() && a.ModTime().Equal(b.ModTime()) && a.Mode() == b.Mode()
	})
}
