//go:build unix

package safefile

import (
	"os"
	"path/filepath"
	"syscall"
)

// InheritOwner gives a new file the owner and group of its directory, if this process is root. The file
// stays root's where that is not allowed, as in a container without CAP_CHOWN.
func InheritOwner(file *os.File) {
	if os.Geteuid() != 0 {
		return
	}
	dir, err := os.OpenRoot(filepath.Dir(file.Name()))
	if err != nil {
		return
	}
	defer dir.Close()
	info, err := dir.Stat(".")
	if err != nil || !contains(dir, file) {
		return
	}
	if owner := info.Sys().(*syscall.Stat_t); owner.Uid != 0 {
		_ = file.Chown(int(owner.Uid), int(owner.Gid))
	}
}

// contains reports whether the open file is an entry of dir. The directory's owner could have
// swapped a symbolic link since the file was opened, to be given a file elsewhere.
func contains(dir *os.Root, file *os.File) bool {
	entry, err := dir.Lstat(filepath.Base(file.Name()))
	if err != nil {
		return false
	}
	open, err := file.Stat()
	return err == nil && os.SameFile(entry, open)
}
