package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
)

// SaveStream verifies the backup that write produces, and only then copies it to out. The
// temporary file is in TMPDIR or, if that is not writable, in the first writable directory of
// fallbackDirs.
func SaveStream(ctx context.Context, out io.Writer, write func(io.Writer) error, fallbackDirs ...string) (Manifest, error) {
	s, err := spool(ctx, fallbackDirs, write)
	if err == nil {
		_, err = io.Copy(out, contextReader{ctx, s})
		err = errors.Join(err, s.Close())
	}
	switch {
	case err == nil:
		return s.Manifest, nil
	case ctx.Err() != nil:
		return Manifest{}, ErrNotWritten
	}
	return Manifest{}, err
}

func saveToPipe(ctx context.Context, path string, write func(io.Writer) error, fallbackDirs []string) (Manifest, error) {
	pipe, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return Manifest{}, fmt.Errorf("cannot write the backup: %w", err)
	}
	m, err := SaveStream(ctx, pipe, write, fallbackDirs...)
	return m, errors.Join(err, pipe.Close())
}

// LoadStream is Load for a backup that can be read only once. Errors begin with name.
func LoadStream(ctx context.Context, name string, in io.Reader, fallbackDirs ...string) (*LocalFile, error) {
	s, err := spool(ctx, fallbackDirs, func(w io.Writer) error {
		n, err := io.Copy(w, contextReader{ctx, in})
		if err == nil && n == 0 {
			return errors.New("it is empty: check the command that writes to the pipe")
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return s, nil
}

// spool writes a backup to a temporary file, verifies it and rewinds it. A backup is a
// zip archive, which cannot be verified without seeking.
func spool(ctx context.Context, fallbackDirs []string, write func(io.Writer) error) (*LocalFile, error) {
	file, err := os.CreateTemp("", "statuswire-backup-*") // mode 0600
	for i := 0; err != nil && i < len(fallbackDirs); i++ {
		file, err = os.CreateTemp(fallbackDirs[i], ".statuswire-backup-*")
	}
	if err != nil {
		return nil, fmt.Errorf("a piped backup needs a temporary file; set TMPDIR to a writable directory: %w", err)
	}
	// Unlink the open file if the OS allows it, so that even a killed process leaves no private
	// data behind.
	s := &LocalFile{File: file, temporary: os.Remove(file.Name()) != nil}
	if err = write(file); err == nil {
		s.Manifest, err = verifyFile(ctx, file)
	}
	if err == nil {
		s.Bytes, err = file.Seek(0, io.SeekEnd)
	}
	if err == nil {
		_, err = file.Seek(0, io.SeekStart)
	}
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}
