package safefile

import (
	"cmp"
	"os"
	"path/filepath"
)

// Write replaces the file at path.
func Write(path string, text []byte) error { return Install(path, text, os.Rename) }

// Install writes and syncs a temporary file beside path, and calls install to move or link it
// there. It always removes the temporary name.
func Install(path string, text []byte, install func(tmp, path string) error) error {
	tmp, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+"-*") // mode 0600
	if err != nil {
		return err
	}
	defer os.Remove(tmp.Name()) // fails if it was renamed
	InheritOwner(tmp)
	_, err = tmp.Write(text)
	if err = cmp.Or(err, tmp.Sync(), tmp.Close()); err != nil {
		return err
	}
	return install(tmp.Name(), path)
}
