//go:build integration

package engine_test

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/store/datadir"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// withConfigEdit returns opts with one string in nats.conf replaced.
func withConfigEdit(t *testing.T, opts engine.Options, old, text string) engine.Options {
	t.Helper()
	if !bytes.Contains(opts.Config, []byte(old)) {
		t.Fatalf("nats.conf has no %q", old)
	}
	opts.Config = bytes.Replace(opts.Config, []byte(old), []byte(text), 1)
	return opts
}

// nats-server deletes every stream if the nodes start under different names.
func TestChangedNodeIdentityIsRejectedWithoutDataLoss(t *testing.T) {
	t.Parallel()
	options := enginetest.Cluster(t, 0)
	for i := range options {
		options[i] = withConfigEdit(t, options[i], "sync_interval: 1s", "sync_interval: 1s, domain: hub")
	}
	engines := enginetest.StartAll(t, options)
	fill(t, engines[0], 3, "c1.engine")
	for _, e := range engines {
		enginetest.Stop(t, e)
	}
	n0 := options[0]
	renamed, otherCluster := withConfigEdit(t, n0, "server_name: n0", "server_name: pod-7"), withConfigEdit(t, n0, "name: c,", "name: d,")
	edge := withConfigEdit(t, n0, "server_name: n0", "jetstream: disabled\nserver_name: n0")
	swapped := n0
	swapped.StoreDir = options[1].StoreDir

	wantStartRejected(t, renamed, `belong to the node "n0"`, `"pod-7"`, "Set server_name back")
	wantStartRejected(t, swapped, `belong to the node "n1"`)
	wantStartRejected(t, otherCluster, `belong to the cluster "c", not "d"`)
	wantStartRejected(t, withConfigEdit(t, n0, "domain: hub", "domain: spoke"), `domain "hub", not "spoke"`)
	wantStartRejected(t, edge, "JetStream is disabled")

	// Earlier releases write no marker.
	marker := filepath.Join(n0.StoreDir, datadir.StoreFile)
	testkit.Must(t, os.Remove(marker))
	wantStartRejected(t, renamed, "belong to one of the nodes", `"pod-7"`)
	wantStartRejected(t, otherCluster, `belong to the cluster "c", not "d"`)
	wantStartRejected(t, edge, "JetStream is disabled")

	// Without a marker, another member's name is accepted, but a failed start must not record
	// it.
	failing := withConfigEdit(t, n0, "server_name: n0", "server_name: n1")
	failing.Listen = strings.TrimPrefix(enginetest.Start(t, enginetest.Options(t)).ClientURL(), "nats://")
	if err := wantStartError(t, failing); !strings.Contains(err.Error(), "address already in use") {
		t.Error(err)
	}
	if _, err := os.Stat(marker); !os.IsNotExist(err) {
		t.Errorf("the failed start wrote a marker: %v", err)
	}

	// A marker that names no member is outdated: an earlier release has since refilled the
	// directory.
	testkit.Must(t, datadir.WriteStore(options[1].StoreDir, datadir.Store{Format: datadir.Format, Identity: datadir.Identity{ServerName: "gone", Cluster: "c"}}))
	if n := statusState(t, enginetest.StartAll(t, options)[0]).Msgs; n != 3 {
		t.Errorf("%d statuses are left of 3", n)
	}
	for i, name := range []string{"n0", "n1"} {
		want := datadir.Identity{ServerName: name, Cluster: "c", Domain: "hub"}
		if got, err := datadir.ReadStore(options[i].StoreDir); err != nil || got.Identity != want {
			t.Errorf("marker %+v, want %+v: %v", got, want, err)
		}
	}
}
