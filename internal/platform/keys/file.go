package keys

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/statuswire/statuswire/internal/platform/safefile"
)

func readKeyFile(path string) ([]byte, error) {
	text, err := safefile.ReadSecretFile(path)
	var modeErr *safefile.InsecureModeError
	switch {
	case errors.As(err, &modeErr):
		return nil, fmt.Errorf("%w, and replace the key if others may have seen it (in Kubernetes: defaultMode: 0440)", err)
	case err != nil:
		return nil, fmt.Errorf("cannot read a key: %w", err)
	}
	return bytes.TrimSpace(text), nil
}

// writeIfAbsent creates the file atomically, so that a crash leaves either no key or a complete
// one. An existing file is kept.
func writeIfAbsent(path string, text []byte) error {
	return writeViaTemp(path, text, func(tmp, path string) error {
		if err := os.Link(tmp, path); err == nil || errors.Is(err, fs.ErrExist) {
			return nil
		}
		return os.Rename(tmp, path) // a file system without hard links
	})
}

// writeViaTemp writes a temporary file and calls install to move it to path.
func writeViaTemp(path string, text []byte, install func(tmp, path string) error) error {
	if err := safefile.Install(path, append(bytes.Clone(text), '\n'), install); err != nil {
		return fmt.Errorf("cannot write a key: %w", err)
	}
	return nil
}

// writeNew creates a file that must not exist yet, and removes it if the write fails.
func writeNew(path string, text []byte) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return fmt.Errorf("cannot write a key: %w", err)
	}
	safefile.InheritOwner(f)
	_, err = f.Write(append(bytes.Clone(text), '\n'))
	if err == nil {
		err = f.Sync()
	}
	closeErr := f.Close()
	if err == nil {
		err = closeErr
	}
	if err != nil {
		return errors.Join(fmt.Errorf("cannot write a key: %w", err), os.Remove(path))
	}
	return nil
}
