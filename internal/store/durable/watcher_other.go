//go:build !linux

package durable

// watcher exists only on Linux.
type watcher struct{}

func newWatcher(string) *watcher { return nil }

func (*watcher) close() {}

func (*watcher) created() (names []string, ok bool) { return nil, false }
