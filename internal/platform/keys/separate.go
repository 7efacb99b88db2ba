package keys

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/statuswire/statuswire/internal/platform/safefile"
)

// pathFile, in the data directory, names the separate keys directory that the server last used.
const pathFile = "keys.path"

// Location is the directory of the built-in keys: the separate one that the server of this data
// directory last used, or else Dir.
func Location(dataDir string) string {
	text, _ := os.ReadFile(filepath.Join(dataDir, pathFile)) // any error surfaces when a key is read
	if dir := strings.TrimRight(string(text), "\r\n"); dir != "" {
		return dir
	}
	return Dir(dataDir)
}

// Load reads the keys in Location. In DIR/keys it creates missing ones, as Create does; a
// separate directory is never written.
func Load(dataDir string) (*Set, error) {
	if dir := Location(dataDir); dir != Dir(dataDir) {
		return readMounted(dir)
	}
	if err := makeDir(dataDir); err != nil {
		return nil, err
	}
	return Create(Dir(dataDir))
}

// SetLocation makes dir, which must contain all keys, the Location of a locked data directory.
// Symbolic links are not resolved, because Kubernetes swaps their targets. An empty dir means
// DIR/keys, which is rejected if Load would then replace separate keys with new ones.
func SetLocation(dataDir, dir string) error {
	last := Location(dataDir)
	record := filepath.Join(dataDir, pathFile)
	if dir == "" {
		if last == Dir(dataDir) {
			return nil
		}
		if _, err := os.Stat(filepath.Join(Dir(dataDir), issuerFile)); err != nil {
			return fmt.Errorf("this data directory uses the keys in %s: add --keys, copy them to %s, or delete %s to generate new keys", last, Dir(dataDir), record)
		}
		return os.Remove(record)
	}
	dir, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	if _, err := readMounted(dir); err != nil || last == dir {
		return err
	}
	if err := os.Remove(record); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return writeIfAbsent(record, []byte(dir))
}

// readMounted reads the keys, and retries if Kubernetes swapped the files during the read, so
// that two versions of a Secret are never mixed.
func readMounted(dir string) (*Set, error) {
	version := func() string {
		target, _ := os.Readlink(filepath.Join(dir, "..data"))
		return target
	}
	for {
		before := version()
		set, err := readSet(dir, readKey, readSecret)
		if version() != before {
			continue
		}
		if errors.Is(err, fs.ErrNotExist) {
			err = fmt.Errorf("%w: a separate keys directory is never written; fill it with `statuswire init --keys DIR`", err)
		}
		return set, err
	}
}

// Export returns the files of the built-in keys in dir, by name.
func Export(dir string) (map[string][]byte, error) {
	files := map[string][]byte{}
	for _, name := range []string{serviceFile, operatorFile, systemFile, issuerFile, xkeyFile, secretFile, "service.token", "operator.token"} {
		text, err := safefile.ReadSecretFile(filepath.Join(dir, name))
		switch {
		case err == nil:
			files[name] = text
		case !errors.Is(err, fs.ErrNotExist) || filepath.Ext(name) != ".token": // tokens are derived from the seeds
			return nil, err
		}
	}
	return files, nil
}
