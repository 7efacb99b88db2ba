//go:build !unix

package descriptors

// Available is how many the process may have open now: there is no such limit.
func Available() int { return maxAvailable }
