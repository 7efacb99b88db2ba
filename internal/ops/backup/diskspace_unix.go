//go:build unix

package backup

import "golang.org/x/sys/unix"

// freeBytes returns the available space on the disk of dir, or false if it is unknown.
func freeBytes(dir string) (int64, bool) {
	var s unix.Statfs_t
	if err := unix.Statfs(dir, &s); err != nil {
		return 0, false
	}
	return int64(s.Bavail) * int64(s.Bsize), true
}
