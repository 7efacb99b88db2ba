//go:build bench

package bench

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// Not parallel: a process that another test starts would inherit the script while it is open for writing.
func TestClusterStartFailsWhenOneNodeExits(t *testing.T) {
	binary := filepath.Join(t.TempDir(), "statuswire")
	testkit.Must(t, os.WriteFile(binary, []byte("#!/bin/sh\ncase \"$*\" in *node2-of-3*) exit 1;; esac\nexec cat\n"), 0o700))
	e := &env{dir: t.TempDir(), log: io.Discard}
	defer e.stop()
	if _, err := e.startCluster(t.Context(), binary, 3); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("got %v, want the error of the node that exited", err)
	}
}
