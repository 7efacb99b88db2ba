package engine

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/statuswire/statuswire/internal/store/datadir"
)

// storeDir describes the directory in which nats-server keeps its streams, and that server's
// configuration. Its methods reject a configuration under which nats-server would delete or
// ignore stored data, and migrate earlier data formats. File names and encodings are those of
// 2.15.3.
type storeDir struct {
	Dir                   string // store_dir of nats.conf
	DataDir               string // the data directory that uses it; "" for none
	Status, State, System string // account names
	StateStreams          []string
	// Clustered is true when there may be other servers.
	Clustered bool
	// Edge is true for a node of a cluster that stores nothing.
	Edge bool
	// Identity is zero unless Clustered.
	Identity datadir.Identity
	// Key and PreviousKey are the encryption keys of JetStream; "" for none.
	Key, PreviousKey string
	Cipher           server.StoreCipher
}

func (f storeDir) streamDir(account, name string) string {
	return filepath.Join(f.streamsDir(account), name)
}

func (f storeDir) streamsDir(account string) string {
	return filepath.Join(f.Dir, server.JetStreamStoreDir, account, "streams")
}

// hasStreams reports whether any of our streams is stored here.
func (f storeDir) hasStreams() (bool, error) {
	for _, account := range []string{f.Status, f.State} {
		entries, err := os.ReadDir(f.streamsDir(account))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return false, accessError(f.Dir, err)
		}
		for _, entry := range entries {
			if entry.Name()[0] != '.' { // a deleted stream, or a placeholder of an earlier release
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
