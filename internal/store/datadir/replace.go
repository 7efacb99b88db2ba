package datadir

import (
	"errors"
	"os"
	"path/filepath"
)

// ReplaceFile atomically writes a file with mode 0600: a crash or power loss leaves either the
// old or the new content. The temporary file has a fixed name, so that a retry cleans up after
// a crash. Only the process that has locked the data directory may call it.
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
		_ = os.Remove(temporary) // the first error is more useful
	}
	return err
}

// Rename is like os.Rename, but also syncs the directory if the system supports that.
func Rename(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return err
	}
	if dir, err := os.Open(filepath.Dir(to)); err == nil {
		_ = dir.Sync() // unsupported on Windows and some network file systems
		dir.Close()
	}
	return nil
}
