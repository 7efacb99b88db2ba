//go:build !unix

package fileowner

import "os"

// Inherit does nothing, because a file inherits its directory's access rights on this platform.
func Inherit(*os.File) {}
