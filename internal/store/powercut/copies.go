package powercut

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/statuswire/statuswire/internal/platform/safefile"
	"github.com/statuswire/statuswire/internal/store/datadir"
)

// A copy of a cleanly stopped store is complete if it was moved, and lacks writes if the original
// ran again. Its files are the same in both cases, so only the operator can tell (ADR 0012).

const (
	// stoppedFile is the marker after a clean stop. The rename keeps the file's identity.
	stoppedFile = "stopped.json"
	// restoredFile is in the data directory, because the next start may use another store directory.
	restoredFile = "restored.json"

	reasonRestored = "the data was restored from a copy (statuswire new-epoch)"
)

// MarkRestored makes the next start on a data directory begin a new epoch. The caller must hold its lock.
func MarkRestored(dataDir string) error {
	text, err := json.Marshal(marker{Handled: time.Now().UTC()})
	if err != nil {
		return err
	}
	return safefile.Install(filepath.Join(dataDir, restoredFile), text, datadir.Rename)
}

func (g *Guard) restoredPath() string { return filepath.Join(g.opts.DataDir, restoredFile) }

// isStoppedCopy reports whether the store directory was copied after its last clean stop. It
// cannot recognize a snapshot of a whole file system.
func (g *Guard) isStoppedCopy() bool {
	path := g.path(stoppedFile)
	m, _, _ := readMarker(path) // only a warning depends on it
	return m != nil && m.isCopy(path)
}

// retireMarker records a clean stop.
func (g *Guard) retireMarker() error {
	err := os.Rename(g.path(markerFile), g.path(stoppedFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // on a full disk, a new name may not fit
		return os.Remove(g.path(markerFile))
	}
	return err
}
