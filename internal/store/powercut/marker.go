package powercut

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"time"

	"github.com/statuswire/statuswire/internal/store/datadir"
)

const markerFile = "running.json"

// marker records that a server is using the store directory, or did not stop cleanly.
type marker struct {
	Boot string `json:"boot_id"`
	// SyncAlways is true if every write was synced before its acknowledgement.
	SyncAlways bool `json:"sync_always,omitempty"`
	// Handled is the latest history.WritesLostAt that the server saw, or the time of MarkRestored.
	// An epoch that began later accounts for what this node has lost.
	Handled time.Time `json:"writes_lost_at,omitzero"`
	// File and Modified describe the marker's own file. They differ in a copy of the directory,
	// after which the server may have stored more.
	File     string    `json:"file"`
	Modified time.Time `json:"modified"`
}

// readMarker returns nil if there is no marker. suspicion is the reason why writes may have
// been lost, or "".
func readMarker(path string) (m *marker, suspicion string, err error) {
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, "", nil
	} else if err != nil {
		return nil, "", err
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, "", err
	}
	m = &marker{}
	switch {
	case json.Unmarshal(text, m) != nil:
		return &marker{Handled: info.ModTime()}, markerFile + " is damaged", nil
	case !m.SyncAlways && (m.Boot == "" || m.Boot != bootID()):
		return m, reasonReboot, nil
	case m.isCopy(path):
		return m, "the data is a copy from a server that had not stopped cleanly", nil
	}
	return m, "", nil
}

// isCopy reports whether the file at path is not the one that the marker was written to.
func (m marker) isCopy(path string) bool {
	return m.File != fileID(path) || !m.Modified.Equal(modTime(path))
}

// write replaces the file atomically and syncs it.
func (m marker) write(path string) error {
	temporary := path + ".new"
	file, err := os.OpenFile(temporary, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	// Use a time that every file system can store exactly, and that no later write can produce.
	m.File = fileID(temporary)
	m.Modified = time.Now().UTC().Add(-time.Second).Truncate(2 * time.Second)
	err = errors.Join(json.NewEncoder(file).Encode(m), os.Chtimes(temporary, m.Modified, m.Modified), file.Sync(), file.Close())
	if err != nil {
		_ = os.Remove(temporary) // the first error is more useful
		return err
	}
	return datadir.Rename(temporary, path)
}
