package keys

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// worldBits are the permissions of users who are neither the owner nor in the
// group. The group is left alone: Kubernetes (fsGroup) gives it access to every
// file of a volume on each mount. So is the owner, who may not be who runs this
// (a mounted folder): what others may not read, this process reads only because
// it is in the group or is root, and both are somebody's intent.
const worldBits fs.FileMode = 0o007

// othersWrite is the permission of those to write.
const worldWriteBit fs.FileMode = 0o002

// MaxSecretFileBytes bounds a file with a secret: what is longer is another file.
const MaxSecretFileBytes = 64 << 10

// ReadSecretFile reads a file that holds a secret, the line break at its end
// included. One that every user of the machine may read or write is an *OpenError; what
// is no regular file, or longer than MaxSecretFileBytes, is refused as well. What
// is checked is what is read, whatever becomes of the path meanwhile. Errors never
// hold what is in the file. Text is returned as UTF-8 without a byte order mark, and
// binary content unchanged.
func ReadSecretFile(path string) ([]byte, error) { return readDecoded(path, worldBits) }

// ReadSharedSecret is ReadSecretFile for a secret that others have as well, in a file that
// the settings name. The error says what to do; advice is that for a file that cannot be
// read.
func ReadSharedSecret(path, advice string) ([]byte, error) {
	content, err := ReadSharedSecretBytes(path, advice)
	if err != nil {
		return nil, err
	}
	return Decode(content)
}

// ReadSharedSecretBytes is ReadSharedSecret without Decode.
func ReadSharedSecretBytes(path, advice string) ([]byte, error) {
	text, err := readFile(path, worldBits)
	var modeErr *InsecureModeError
	switch {
	case errors.As(err, &modeErr):
		return nil, fmt.Errorf("%w (in Kubernetes: defaultMode: 0440), and replace the secret if others may have seen it", err)
	case err != nil:
		return nil, fmt.Errorf("it cannot be read (%w): %s", PathCause(err), advice)
	}
	return text, nil
}

// ReadTrustedFile is ReadSecretFile for what is no secret, and believed: a public key, a
// certificate. Every user may read it, none but its owner and group may write it.
func ReadTrustedFile(path string) ([]byte, error) { return readDecoded(path, worldWriteBit) }

// readFile reads a small file of which the mode has none of the bits.
func readFile(path string, forbidden fs.FileMode) ([]byte, error) {
	f, err := openFile(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s is not a regular file", path)
	}
	if err := checkMode(path, info.Mode(), forbidden); err != nil {
		return nil, err
	}
	text, err := io.ReadAll(io.LimitReader(f, MaxSecretFileBytes+1))
	if err != nil {
		return nil, err
	}
	if len(text) > MaxSecretFileBytes {
		return nil, fmt.Errorf("%s is longer than %d bytes: it is not a key file", path, MaxSecretFileBytes)
	}
	return text, nil
}

// CheckSecretFile says whether a file that somebody else reads would be an
// *OpenError here. It is advice only: the path may come to name another file.
func CheckSecretFile(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	return checkMode(path, info.Mode(), worldBits)
}

func readKeyFile(path string) ([]byte, error) {
	text, err := ReadSecretFile(path)
	var modeErr *InsecureModeError
	switch {
	case errors.As(err, &modeErr):
		return nil, fmt.Errorf("%w, and replace the key if others may have seen it (in Kubernetes: defaultMode: 0440)", err)
	case err != nil:
		return nil, fmt.Errorf("cannot read a key: %w", err)
	}
	return bytes.TrimSpace(text), nil
}

// checkDir refuses a folder in which every user of the machine may put another
// key in the place of ours.
func checkDir(dir string) error {
	info, err := os.Stat(dir)
	if err != nil {
		return fmt.Errorf("cannot access the keys directory: %w", err)
	}
	if info.Mode()&fs.ModeSticky != 0 { // there only a file's owner may replace it
		return nil
	}
	return checkMode(dir, info.Mode(), worldWriteBit)
}

// write makes the file in one step, so that a crash leaves either no key or a
// whole one. A file that exists is kept.
func writeIfAbsent(path string, text []byte) error {
	return writeViaTemp(path, text, func(tmp, path string) error {
		if err := os.Link(tmp, path); err == nil || errors.Is(err, fs.ErrExist) {
			return nil
		}
		return os.Rename(tmp, path) // a file system without hard links
	})
}

// writeThrough writes a temporary file, which place then puts at path.
func writeViaTemp(path string, text []byte, install func(tmp, path string) error) error {
	tmp, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+"-*") // CreateTemp makes it 0600
	if err != nil {
		return fmt.Errorf("cannot write a key: %w", err)
	}
	defer os.Remove(tmp.Name()) // fails if it was renamed
	_, err = tmp.Write(append(bytes.Clone(text), '\n'))
	if err == nil {
		err = tmp.Sync()
	}
	if closeErr := tmp.Close(); err == nil {
		err = closeErr
	}
	if err == nil {
		err = install(tmp.Name(), path)
	}
	if err != nil {
		return fmt.Errorf("cannot write a key: %w", err)
	}
	return nil
}

// writeNew makes a file that is not there yet, whole or not at all as far as an
// error tells.
func writeNew(path string, text []byte) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return fmt.Errorf("cannot write a key: %w", err)
	}
	_, err = f.Write(append(bytes.Clone(text), '\n'))
	if err == nil {
		err = f.Sync()
	}
	if closeErr := f.Close(); err == nil {
		err = closeErr
	}
	if err != nil {
		return errors.Join(fmt.Errorf("cannot write a key: %w", err), os.Remove(path))
	}
	return nil
}

// PathCause is the bare cause of a file error: "no such file or directory".
func PathCause(err error) error {
	var e *fs.PathError
	if errors.As(err, &e) {
		return e.Err
	}
	return err
}
