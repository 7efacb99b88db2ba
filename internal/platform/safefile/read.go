package safefile

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/statuswire/statuswire/internal/platform/textenc"
)

// worldBits are the permission bits for users other than the owner and the group. Group access
// is allowed, because Kubernetes (fsGroup) grants it on every file of a mounted volume. The
// owner is not checked and may be another user: this process can then read the file only as
// root or through the group, and both are deliberate.
const worldBits fs.FileMode = 0o007

// worldWriteBit is the write permission for other users.
const worldWriteBit fs.FileMode = 0o002

// MaxSecretFileBytes is the maximum size of a secret file. A larger file is assumed to be
// something else.
const MaxSecretFileBytes = 64 << 10

// ReadSecretFile reads a file that contains a secret, including any trailing newline. It applies
// textenc.Decode.
//
// It returns an *InsecureModeError if the file is world-accessible, and also rejects files that
// are not regular or exceed MaxSecretFileBytes. The checks apply to the opened file, so
// changing the path cannot bypass them. Errors never include the file's contents.
func ReadSecretFile(path string) ([]byte, error) { return readDecoded(path, worldBits) }

// ReadSharedSecret is like ReadSecretFile for a shared secret in a configured file. Its errors
// say what to do; advice is appended if the file cannot be read.
func ReadSharedSecret(path, advice string) ([]byte, error) {
	content, err := ReadSharedSecretBytes(path, advice)
	if err != nil {
		return nil, err
	}
	return textenc.Decode(content)
}

// ReadSharedSecretBytes is ReadSharedSecret without textenc.Decode.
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

// ReadTrustedFile is like ReadSecretFile for trusted public data, such as a public key or a
// certificate. The file may be world-readable but not world-writable.
func ReadTrustedFile(path string) ([]byte, error) { return readDecoded(path, worldWriteBit) }

func readDecoded(path string, forbidden fs.FileMode) ([]byte, error) {
	content, err := readFile(path, forbidden)
	if err != nil {
		return nil, err
	}
	if content, err = textenc.Decode(content); err != nil {
		return nil, &fs.PathError{Op: "read", Path: path, Err: err}
	}
	return content, nil
}

// readFile reads a small regular file whose mode has none of the forbidden bits.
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

// CheckSecretFile checks the mode of a secret file that another component reads. The result is
// only advisory, because the file may be replaced afterwards.
func CheckSecretFile(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	return checkMode(path, info.Mode(), worldBits)
}

// CheckKeysDir rejects a world-writable directory, in which any user could replace a key.
func CheckKeysDir(dir string) error {
	info, err := os.Stat(dir)
	if err != nil {
		return fmt.Errorf("cannot access the keys directory: %w", err)
	}
	if info.Mode()&fs.ModeSticky != 0 { // only a file's owner can replace it
		return nil
	}
	return checkMode(dir, info.Mode(), worldWriteBit)
}

// PathCause returns the underlying cause of a file error, such as "no such file or directory".
func PathCause(err error) error {
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		return e.Err
	}
	return err
}

// InsecureModeError reports that a secret is accessible to every user of the machine.
type InsecureModeError struct {
	Path string
	Mode fs.FileMode // the permission bits
	Dir  bool        // Path is the secret's directory
}

// Error implements error.
func (e *InsecureModeError) Error() string {
	mode := "600"
	if e.Dir {
		mode = "700"
	}
	return fmt.Sprintf("%s is accessible to every user of this machine (mode %04o): run `chmod %s %s`", e.Path, e.Mode, mode, e.Path)
}
