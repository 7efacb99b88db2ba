package safefile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// MkdirAll creates dir with mode 0700. Each directory that it creates inside dataDir gets the owner
// of its parent. A missing dataDir is created too, and belongs to the caller.
func MkdirAll(dataDir, dir string) error {
	inside, err := filepath.Rel(dataDir, dir)
	if err != nil || inside == "." || !filepath.IsLocal(inside) {
		return os.MkdirAll(dir, 0o700)
	}
	if err := MkdirAll(dataDir, filepath.Dir(dir)); err != nil {
		return err
	}
	err = os.Mkdir(dir, 0o700)
	if errors.Is(err, fs.ErrExist) {
		return os.MkdirAll(dir, 0o700) // fails unless it is a directory
	}
	if err != nil {
		return err
	}
	created, err := os.Open(dir)
	if err != nil {
		return err
	}
	InheritOwner(created)
	return created.Close()
}
