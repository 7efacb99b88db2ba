package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/statuswire/statuswire/internal/platform/datalock"
	"github.com/statuswire/statuswire/internal/store/datadir"
	"github.com/statuswire/statuswire/internal/store/powercut"
)

// newEpochCommand works on a stopped server. A running one would serve clients under the old
// epoch until the command reached it.
type newEpochCommand struct {
	dataFlag
	JSON bool `name:"json" help:"Print JSON."`
}

// Help is the detailed help of the command.
func (c *newEpochCommand) Help() string {
	return "Run it after you have put back a copy or snapshot of the data directory, and before you start the server. " +
		"In a cluster, run it on every data node before you start any. Clients then start over, and open runs fail."
}

// newEpochResult is the output of --json.
type newEpochResult struct {
	StoreDir string `json:"store_dir"`
}

// Run marks the streams as restored.
func (c *newEpochCommand) Run(std streams) error {
	if c.Data == "" {
		return &usageError{"--data is empty"}
	}
	store, err := findStreams(c.Data)
	if err != nil {
		return err
	}
	unlock, err := datalock.Lock(c.Data)
	if err != nil {
		return err
	}
	defer unlock()
	if err := powercut.MarkRestored(store); err != nil {
		return fmt.Errorf("cannot mark the data as restored: %w", err)
	}
	if c.JSON {
		return printJSON(std.out, newEpochResult{store})
	}
	_, err = fmt.Fprintf(std.out, "marked %s as restored: the next start begins a new epoch\n", store)
	return err
}

// findStreams returns the store directory of a data directory. It fails if that has no streams,
// so that a wrong path is not mistaken for success.
func findStreams(dataDir string) (store string, err error) {
	if err := datadir.Check(dataDir); err != nil {
		return "", err
	}
	if store, err = datadir.LastStore(dataDir); err != nil {
		return "", err
	}
	_, err = os.Stat(filepath.Join(store, server.JetStreamStoreDir))
	if errors.Is(err, fs.ErrNotExist) {
		return "", fmt.Errorf("there are no streams in %s: put the copy back first, and name its data directory with --data", store)
	}
	return store, err
}
