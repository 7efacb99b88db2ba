//go:build !unix && !windows

package datalock

import "os"

// lockFile does nothing on this platform, which has no lock that is released on process exit.
func lockFile(*os.File) error { return nil }
