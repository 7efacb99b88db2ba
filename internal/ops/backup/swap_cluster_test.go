//go:build integration

package backup_test

import (
	"os"
	"testing"

	"github.com/statuswire/statuswire/internal/ops/backup"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/store/snapshot"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
)

// A replacement node must not panic when it first joins a cluster that has restored a stream.
func TestNodeWithEmptyDataDirJoinsAfterRestore(t *testing.T) {
	t.Parallel()
	engines, options := enginetest.StartCluster(t)
	publish(t, engines[0], "a", "b", "c")
	s, err := backup.BeginSwap(t.Context(), enginetest.Connect(t, engines[0], natsconf.ComponentBackup), engine.StreamStatus, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Put(t.Context(), nil, snapshot.State{First: 1}, func(*snapshot.Writer) error { return nil }); err != nil {
		t.Fatal(err)
	}
	if err := s.End(); err != nil {
		t.Error(err)
	}
	if err := engines[0].ForgetPast(t.Context()); err != nil {
		t.Fatal(err)
	}
	publish(t, engines[0], "d")
	for _, i := range []int{1, 2} {
		enginetest.Stop(t, engines[i])
		if err := os.RemoveAll(options[i].StoreDir); err != nil {
			t.Fatal(err)
		}
		engines[i] = enginetest.Start(t, options[i])
	}
	if current := statuses(t, engines[2]); len(current) != 1 || current[0] != "d" {
		t.Errorf("there are %q", current)
	}
}
