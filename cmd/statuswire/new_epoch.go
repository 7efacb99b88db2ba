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
	DataDir string `json:"data_dir"`
}

// Run marks the data as restored.
func (c *newEpochCommand) Run(std streams) error {
	if c.Data == "" {
		return &usageError{"--data is empty"}
	}
	if err := checkUsedDataDir(c.Data); err != nil {
		return err
	}
	unlock, err := datalock.Lock(c.Data)
	if err != nil {
		return err
	}
	defer unlock()
	if err := powercut.MarkRestored(c.Data); err != nil {
		return fmt.Errorf("cannot mark the data as restored: %w", err)
	}
	if c.JSON {
		return printJSON(std.out, newEpochResult{c.Data})
	}
	_, err = fmt.Fprintf(std.out, "marked %s as restored: the next start begins a new epoch\n", c.Data)
	return err
}

// checkUsedDataDir fails if no server has used the directory, so that a wrong path is not mistaken for success.
func checkUsedDataDir(dir string) error {
	if err := datadir.Check(dir); err != nil {
		return err
	}
	store, err := datadir.LastStore(dir)
	if err != nil {
		return err
	}
	for _, sign := range []string{filepath.Join(dir, datadir.DirFile), filepath.Join(store, server.JetStreamStoreDir)} {
		if _, err := os.Stat(sign); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return fmt.Errorf("no server has used %s: put the copy back first, and name its data directory with --data", dir)
}
