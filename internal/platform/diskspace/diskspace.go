// Package diskspace measures the file system of a directory, and tells when it counts as full.
package diskspace

// Space is the state of a file system, in bytes.
type Space struct {
	Size int64
	Free int64 // for this process
}
