//go:build !unix

package descriptors

// Available returns the maximum number of open descriptors. This platform has no such limit.
func Available() int { return maxAvailable }
