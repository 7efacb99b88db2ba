//go:build !unix

package authcallout_test

import "time"

// cpu is not told here.
func processCPUTime() time.Duration { return 0 }
