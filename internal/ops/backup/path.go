package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"

	"github.com/statuswire/statuswire/internal/store/durable"
)

// ErrNotWritten is returned by Save when its context has ended.
var ErrNotWritten = errors.New("interrupted: no backup was written")

// Save stores the backup that write produces at path, readable only by its owner. The file
// appears, replacing any existing one, only after it is complete and has been checked. A pipe
// is written as by SaveStream.
func Save(ctx context.Context, path string, write func(io.Writer) error, fallbackDirs ...string) (m Manifest, err error) {
	info, err := os.Stat(path)
	if err == nil && info.Mode()&os.ModeNamedPipe != 0 {
		return saveToPipe(ctx, path, write, fallbackDirs)
	}
	isIrregular := err == nil && !info.Mode().IsRegular()
	if path == "-" || isIrregular {
		return m, fmt.Errorf("%q is not a file: name a file or a pipe to write the backup to", path)
	}
	file, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+"-*") // mode 0600
	if errors.Is(err, os.ErrPermission) || errors.Is(err, syscall.EROFS) {
		return m, fmt.Errorf("cannot write the backup: %w: name a file in another directory, or - for standard output", err)
	}
	if err != nil {
		return m, fmt.Errorf("cannot write the backup: %w", err)
	}
	defer func() {
		if err != nil && ctx.Err() != nil {
			err = ErrNotWritten
		}
		if err != nil {
			err = errors.Join(err, os.Remove(file.Name()))
		}
	}()
	err = write(file)
	if err == nil {
		err = file.Sync()
	}
	if err == nil {
		m, err = verifyFile(ctx, file)
	}
	if err = errors.Join(err, file.Close()); err != nil {
		return m, err
	}
	if err = os.Rename(file.Name(), path); err != nil {
		return m, err
	}
	_ = durable.SyncPath(filepath.Dir(path)) // the backup is valid also in a directory that cannot be read
	return m, nil
}

func verifyFile(ctx context.Context, file *os.File) (m Manifest, err error) {
	info, err := file.Stat()
	if err != nil {
		return m, err
	}
	f, err := Open(file, info.Size())
	if err != nil {
		return m, err
	}
	return f.Manifest, f.Check(ctx)
}

// LocalFile is an open backup file that has been checked.
type LocalFile struct {
	*os.File
	Bytes    int64
	Manifest Manifest

	temporary bool // Close removes the file
}

// Close closes the file, and removes it if it is a temporary copy.
func (f *LocalFile) Close() error {
	err := f.File.Close()
	if f.temporary {
		err = errors.Join(err, os.Remove(f.Name()))
	}
	return err
}

// Load opens the backup at path, which may be a pipe, and verifies it. The caller closes it.
func Load(ctx context.Context, path string, fallbackDirs ...string) (*LocalFile, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("cannot read the backup: %w", err)
	}
	s := &LocalFile{File: file}
	info, err := file.Stat()
	if err == nil && !info.Mode().IsRegular() {
		defer file.Close()
		return LoadStream(ctx, path, file, fallbackDirs...)
	}
	if err == nil {
		s.Bytes = info.Size()
		s.Manifest, err = verifyFile(ctx, file)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", path, err), file.Close())
	}
	return s, nil
}
