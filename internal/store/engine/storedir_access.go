package engine

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

// CheckFiles verifies that this process can read and write every file and directory of the
// streams and Raft logs. It must run before the server, which treats some unreadable files as
// missing and overwrites them (nats-server 2.15.3). On a full disk it calls onDiskFull every
// second, and waits for space until ctx ends.
func (f storeDir) CheckFiles(ctx context.Context, onDiskFull func(error)) error {
	for {
		err := f.checkFiles()
		if !errors.Is(err, syscall.ENOSPC) {
			return err
		}
		onDiskFull(err)
		if !pause.For(ctx.Done(), time.Second) {
			return err
		}
	}
}

func (f storeDir) checkFiles() error {
	for _, dir := range []string{f.streamsDir(f.Status), f.streamsDir(f.State), f.raftDir()} {
		if err := filepath.WalkDir(dir, checkEntry); err != nil {
			return accessError(f.Dir, err)
		}
	}
	return nil
}

// accessError adds advice to a file system error in dir.
func accessError(dir string, err error) error {
	if errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("this process may not access the stored data: nothing was touched. "+
			"Make the server's user the owner of everything in %s (chown -R): %w", dir, err)
	}
	return fmt.Errorf("cannot read and write the stored data: nothing was touched: %w", err)
}

// checkEntry is a WalkDir callback. It ignores missing entries: there may be no streams yet, or
// the previous server may still be removing a deleted stream's files.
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
		return errors.Join(probeFile(file), file.Close())
	}
	if _, gone := os.Lstat(path); errors.Is(gone, fs.ErrNotExist) {
		return nil // removed, and not a dangling symlink
	}
	return err
}

// probeFile checks that a file is readable. For a block it reads only the two ends, so that
// startup does not read the whole history.
func probeFile(file *os.File) error {
	info, err := file.Stat()
	if err != nil || !info.Mode().IsRegular() {
		return err
	}
	if filepath.Ext(file.Name()) != ".blk" {
		_, err := io.Copy(io.Discard, file)
		return err
	}
	end := make([]byte, min(info.Size(), 8))
	if _, err := io.ReadFull(file, end); err != nil {
		return err
	}
	_, err = file.ReadAt(end, info.Size()-int64(len(end)))
	return err
}

// probeDir checks that a directory is writable. It uses the same temporary file name as
// nats-server, which ignores such files.
func probeDir(dir string) error {
	file, err := os.CreateTemp(dir, "_test_")
	if err != nil {
		return err
	}
	return errors.Join(file.Close(), os.Remove(file.Name()))
}
