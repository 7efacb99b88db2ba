// Package layout looks at the directory in which nats-server keeps its streams, before a server
// starts on it. It refuses a configuration under which nats-server would delete or ignore what is
// stored, and migrates earlier data formats. Once a server has started, it writes the markers of
// internal/store/datadir and pins the directories of the accounts. The file names and encodings are
// those of nats-server 2.15.2.
package layout

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/statuswire/statuswire/internal/store/datadir"
)

// Folder is where one server stores, and how that server is configured.
type Folder struct {
	Dir                   string // store_dir of nats.conf
	DataDir               string // the data directory that uses it; "" for none
	Status, State, System string // its accounts
	StateStreams          []string
	// Clustered is true when there may be other servers.
	Clustered bool
	// Edge is true for a node of a cluster that stores nothing.
	Edge bool
	// Identity is zero unless Clustered.
	Identity datadir.Identity
	// Key and PreviousKey are the encryption keys of JetStream; "" for none.
	Key, PreviousKey string
}

func (f Folder) stream(account, name string) string { return filepath.Join(f.streams(account), name) }

func (f Folder) streams(account string) string {
	return filepath.Join(f.Dir, server.JetStreamStoreDir, account, "streams")
}

// hasStreams reports whether any of our streams is stored here.
func (f Folder) hasStreams() (bool, error) {
	for _, account := range []string{f.Status, f.State} {
		entries, err := os.ReadDir(f.streams(account))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return false, unreadable(f.Dir, err)
		}
		for _, entry := range entries {
			if entry.Name()[0] != '.' { // a pin, or a deleted stream
				return true, nil
			}
		}
	}
	return false, nil
}

func exists(path string) (bool, error) {
	_, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}
