//go:build !unix

package watchdog

// volumeOf is not told here: a folder that is missing counts as removed.
func volumeOf(string) (device uint64, ok bool) { return 0, false }
