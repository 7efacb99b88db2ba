//go:build !unix

package authcallout_test

import "time"

// processCPUTime is not implemented on this platform.
func processCPUTime() time.Duration { return 0 }
