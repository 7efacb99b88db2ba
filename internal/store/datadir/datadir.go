// Package datadir reads and writes the two markers that say what a data directory holds:
//
//	DIR/format.json          the data format, and where the streams are
//	DIR/streams/store.json   the data format of the streams, and which node stored them
//
// The second one stays with the streams, which store_dir may put on another volume. The releases
// that introduced formats 1 and 2 write neither and ignore both; internal/store/engine recognises
// their directories, and migrates them.
package datadir

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// Format is the data format that this version writes, in data directories and in backups. It
// goes up only when the previous version could no longer use the data. Each step needs a
// migration in internal/store/engine.
//
//	1  every stream is in account STATUS; AUDIT has the subjects audit.>
//	2  every stream but STATUS is in account STATE; AUDIT_ADMIN has audit.admin.*
const Format = 2

// File names of the markers.
const (
	DirFile   = "format.json" // in the data directory
	StoreFile = "store.json"  // in the store directory
)

// defaultStore is the store directory, relative to the data directory, unless store_dir is set.
const defaultStore = "streams"

// ErrNewer is wrapped by the error for a marker whose format is above Format.
var ErrNewer = errors.New("the data was written by a newer version of Statuswire")

// Identity identifies a node within its cluster. It is zero for a standalone server.
type Identity struct {
	ServerName string `json:"server_name,omitempty"`
	Cluster    string `json:"cluster,omitempty"`
	Domain     string `json:"domain,omitempty"` // the JetStream domain
}

// Store is the marker of a store directory.
type Store struct {
	Format int `json:"format"` // 0: there is no marker
	Identity
}

// dirMarker is the marker of a data directory.
type dirMarker struct {
	Format int `json:"format"`
	// StoreDir is relative if it is inside the data directory, which can then be moved.
	StoreDir string `json:"store_dir"`
}

// DefaultStore returns the store directory that is used when store_dir is not set.
func DefaultStore(dir string) string { return filepath.Join(dir, defaultStore) }

// Check returns an error if the data directory, or the store directory that it last used, has a
// newer format or an unreadable marker. It only reads, and a directory that does not exist passes.
func Check(dir string) error {
	store, err := LastStore(dir)
	if err == nil {
		_, err = ReadStore(store)
	}
	return err
}

// LastStore returns the store directory that the data directory last used, or the default if
// there is no marker.
func LastStore(dir string) (string, error) {
	var m dirMarker
	if err := read(filepath.Join(dir, DirFile), &m); err != nil {
		return "", err
	}
	store := filepath.FromSlash(cmp.Or(m.StoreDir, defaultStore))
	if filepath.IsAbs(store) {
		return store, nil
	}
	return filepath.Join(dir, store), nil
}

// WriteMarker records the current format and the store directory in the data directory.
func WriteMarker(dir, store string) error {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	if store, err = filepath.Abs(store); err != nil {
		return err
	}
	if inside, err := filepath.Rel(dir, store); err == nil && filepath.IsLocal(inside) {
		store = inside
	}
	return write(filepath.Join(dir, DirFile), dirMarker{Format: Format, StoreDir: filepath.ToSlash(store)})
}

// ReadStore returns the marker of a store directory, or the zero value if it has none.
func ReadStore(store string) (m Store, err error) {
	err = read(filepath.Join(store, StoreFile), &m)
	return m, err
}

// WriteStore replaces the marker of a store directory.
func WriteStore(store string, m Store) error { return write(filepath.Join(store, StoreFile), m) }

// read decodes a marker file, and leaves marker unchanged if the file does not exist. The
// format is decoded first, because a newer version may change the types of the other fields.
func read(path string, marker any) error {
	text, err := os.ReadFile(path)
	switch {
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("%w: nothing was touched. Make the server's user the owner of everything in %s (chown -R)", err, filepath.Dir(path))
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ENOTDIR): // ENOTDIR is reported when the directory is created
		return nil
	case err != nil:
		return err
	}
	var head struct {
		Format int `json:"format"`
	}
	err = json.Unmarshal(text, &head)
	switch {
	case err != nil:
	case head.Format > Format:
		return fmt.Errorf("%w: %s says data format %d, and this version reads formats up to %d: nothing was touched. "+
			"Start the newer version, or restore a backup from before the upgrade into an empty data directory", ErrNewer, path, head.Format, Format)
	case head.Format < 1:
		err = errors.New("it has no format number")
	default:
		err = json.Unmarshal(text, marker)
	}
	if err != nil {
		return fmt.Errorf("%s is damaged (%w): nothing was touched. If no newer version of Statuswire has used this data, delete the file: the next start writes it again", path, err)
	}
	return nil
}

// write does nothing if the file is up to date, so that an ordinary start needs no free space.
func write(path string, marker any) error {
	text, err := json.Marshal(marker)
	if err != nil {
		return err
	}
	text = append(text, '\n')
	if old, err := os.ReadFile(path); err == nil && bytes.Equal(old, text) {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return ReplaceFile(path, text)
}
