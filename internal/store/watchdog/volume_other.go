//go:build !unix

package watchdog

// volumeOf is not implemented on this platform, so a missing directory counts as removed.
func volumeOf(string) (device uint64, ok bool) { return 0, false }
