package engine

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

// CheckFiles wants every file of the streams open to this process, and every folder. Of a
// stream that it cannot read back nats-server deletes all files, and one that is empty would
// be made in its place (2.15.2, addStream): one block that belongs to root, after a single
// start with sudo, costs all conversations. It must run before the server. On a full disk
// it tells so, again and again, and waits for room until the context ends.
func (f storeDir) CheckFiles(ctx context.Context, full func(error)) error {
	for {
		err := f.checkFiles()
		if !errors.Is(err, syscall.ENOSPC) {
			return err
		}
		full(err)
		if !pause.For(ctx.Done(), time.Second) {
			return err
		}
	}
}

func (f storeDir) checkFiles() error {
	for _, account := range []string{f.Status, f.State} {
		if err := filepath.WalkDir(f.streams(account), checkEntry); err != nil {
			return unreadable(f.Dir, err)
		}
	}
	return nil
}

// unreadable explains an error of the file system below dir.
func unreadable(dir string, err error) error {
	if errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("this process may not access the stored data: nothing was touched. "+
			"Make the server's user the owner of everything in %s (chown -R): %w", dir, err)
	}
	return fmt.Errorf("cannot read and write the stored data: nothing was touched: %w", err)
}

// checkEntry is for WalkDir. What vanishes meanwhile is no fault: there are no streams yet, or one
// was deleted, and the server before us still removes its files.
func checkEntry(path string, entry fs.DirEntry, err error) error {
	if err == nil && entry.IsDir() {
		err = probeDir(path)
	}
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil || entry.IsDir():
		return err
	}
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if err == nil {
		return file.Close()
	}
	if _, gone := os.Lstat(path); errors.Is(gone, fs.ErrNotExist) {
		return nil // and no link that leads nowhere
	}
	return err
}

// probeDir makes a file in the folder as the server itself does, which takes it for nothing.
func probeDir(folder string) error {
	file, err := os.CreateTemp(folder, "_test_")
	if err != nil {
		return err
	}
	return errors.Join(file.Close(), os.Remove(file.Name()))
}
