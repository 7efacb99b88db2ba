package datadir

import (
	"errors"
	"os"
	"path/filepath"
)

// ReplaceFile writes a file with mode 0600 so that a kill or a power loss leaves the old content
// or the new. The temporary file has a fixed name, so that a retry removes what a kill has left:
// only the process that has locked the data directory may call it.
func ReplaceFile(path string, text []byte) error {
	temporary := filepath.Join(filepath.Dir(path), "."+filepath.Base(path)+".new")
	file, err := os.OpenFile(temporary, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = file.Write(text)
	if err = errors.Join(err, file.Sync(), file.Close()); err == nil {
		err = Rename(temporary, path)
	}
	if err != nil {
		_ = os.Remove(temporary) // the first error says more
	}
	return err
}

// Rename is os.Rename that is on disk when it returns, where the system can sync a directory.
func Rename(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return err
	}
	if dir, err := os.Open(filepath.Dir(to)); err == nil {
		_ = dir.Sync() // Windows and some network file systems cannot
		dir.Close()
	}
	return nil
}
