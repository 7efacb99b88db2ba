//go:build !unix

package safefile

import "os"

// InheritOwner does nothing, because a file inherits its directory's access rights on this platform.
func InheritOwner(*os.File) {}
