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
	// SyncsBeforeReply is true if a standalone server acknowledged only what it had synced.
	SyncsBeforeReply bool `json:"syncs_before_reply,omitempty"`
	// Handled is the latest history.WritesLostAt that the server saw.
	// An epoch that began later accounts for what this node has lost.
	Handled time.Time `json:"writes_lost_at,omitzero"`
	// File and Modified describe the marker's own file. They differ in a copy of the directory,
	// after which the server may have stored more.
	File     string    `json:"file"`
	Modified time.Time `json:"modified"`
}

// readMarker returns nil if there is no marker. A damaged one is of an unknown boot.
func readMarker(path string) (*marker, error) {
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	m := &marker{}
	if json.Unmarshal(text, m) != nil {
		return &marker{Handled: modTime(path)}, nil
	}
	return m, nil
}

// keptAcknowledged reports whether everything that the server acknowledged was on disk.
func (m marker) keptAcknowledged() bool { return m.SyncAlways || m.SyncsBeforeReply }

func (m marker) isOfThisBoot() bool { return m.Boot != "" && m.Boot == bootID() }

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
