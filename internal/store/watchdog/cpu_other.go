//go:build !unix

package watchdog

import "time"

// processCPU is not implemented on this platform, so an endless loop counts as a slow store.
func processCPU() time.Duration { return 0 }
