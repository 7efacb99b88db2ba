package enginetest

import (
	"fmt"
	"strings"
	"testing"

	"github.com/statuswire/statuswire"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/testutil/addresstest"
)

// dataNodes is the number of servers in a cluster that store data.
const dataNodes = 3

// Cluster returns the options for three data nodes, n0 to n2, followed by the edge nodes. Each
// node has its own directory, and all share the same keys.
func Cluster(t testing.TB, edges int) []engine.Options {
	t.Helper()
	set, err := keys.Load(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	listen := make([]string, dataNodes+edges)
	for i := range listen {
		listen[i] = addresstest.Free(t)
	}
	options := make([]engine.Options, len(listen))
	for i := range options {
		conf := fmt.Sprintf("\nserver_name: n%d\ncluster { name: c, listen: %q, routes: [\"nats://%s\"] }\n",
			i, listen[i], strings.Join(listen[:dataNodes], `", "nats://`))
		if i >= dataNodes {
			conf += "jetstream: disabled\n"
		}
		options[i] = engine.Options{Config: append(statuswire.DefaultNATSConfig(), conf...), Listen: "127.0.0.1:0", StoreDir: t.TempDir(), Keys: set}
	}
	return options
}

// StartAll starts the servers concurrently, because cluster nodes wait for each other, and
// returns when all are running. They are stopped when the test ends.
func StartAll(t testing.TB, options []engine.Options) []*engine.Engine {
	t.Helper()
	engines := make([]*engine.Engine, len(options))
	started := make(chan error, len(options))
	for i, opts := range options {
		e, err := engine.New(opts)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { Stop(t, e) })
		engines[i] = e
		go func() { started <- e.Start(t.Context()) }() // exits when Start returns
	}
	for range engines {
		if err := <-started; err != nil {
			t.Error(err)
		}
	}
	if t.Failed() {
		t.FailNow()
	}
	return engines
}

// StartCluster starts a cluster without edge nodes. It also returns the options, for restarting
// the nodes.
func StartCluster(t testing.TB) ([]*engine.Engine, []engine.Options) {
	t.Helper()
	options := Cluster(t, 0)
	return StartAll(t, options), options
}
