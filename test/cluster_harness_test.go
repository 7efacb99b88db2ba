//go:build e2e

package test

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	root "github.com/statuswire/statuswire"
	"github.com/statuswire/statuswire/internal/platform/keys"
)

// cluster is some nodes on loopback that share the keys, as an operator copies them.
type cluster struct {
	Nodes []*clusterNode

	keysDir string   // the data folder that the keys are copied from
	routes  []string // where the nodes that hold the streams reach each other
	flags   []string // of each
	wrapper []string // starts each, as launchBy has it
	// ways has the route of a node by where it listens, when these are not the same.
	advertised map[string]string
}

// clusterNode is one node. Each of its processes has the same folder and the same
// addresses.
type clusterNode struct {
	*statuswire // the process of now

	Name    string // server_name
	flags   []string
	wrapper []string // starts it, as launchBy has it
}

// startCluster starts nodes n1, n2, …, and returns when all are ready; more flags of
// `serve` may follow. They end with the test, and show their logs when it has failed.
func startCluster(t testing.TB, size int, flags ...string) *cluster {
	t.Helper()
	dir := t.TempDir()
	if _, err := keys.Load(dir); err != nil {
		t.Fatal(err)
	}
	return startClusterWithKeys(t, dir, size, flags...)
}

// startClusterOf is startCluster with the keys of a server's data folder.
func startClusterWithKeys(t testing.TB, dataDir string, size int, flags ...string) *cluster {
	t.Helper()
	c := &cluster{keysDir: dataDir, flags: flags}
	for range size {
		c.routes = append(c.routes, freeAddress(t))
	}
	for i, route := range c.routes {
		c.join(t, fmt.Sprintf("n%d", i+1), route)
	}
	c.awaitReady(t)
	return c
}

// awaitReady returns when all nodes are, each of which may wait for the others.
func (c *cluster) awaitReady(t testing.TB) {
	t.Helper()
	var starting sync.WaitGroup
	failed := make([]error, len(c.Nodes))
	for i, n := range c.Nodes {
		starting.Go(func() { failed[i] = n.waitReady() })
	}
	starting.Wait()
	if err := errors.Join(failed...); err != nil {
		t.Fatal(err)
	}
}

// join starts one more node, with an empty folder and the keys of the others, and does
// not wait for it.
func (c *cluster) join(t testing.TB, name, listen string) *clusterNode {
	t.Helper()
	return c.joinWith(t, name, listen, string(root.DefaultNATSConfig()))
}

// joinEdge is join for a node that stores nothing.
func (c *cluster) joinEdge(t testing.TB, name string) *clusterNode {
	t.Helper()
	return c.joinWith(t, name, freeAddress(t), edgeConfig())
}

func edgeConfig() string {
	before, rest, _ := strings.Cut(string(root.DefaultNATSConfig()), "\njetstream {")
	_, after, _ := strings.Cut(rest, "\n}\n")
	return before + "\njetstream: disabled\n" + after
}

func (c *cluster) joinWith(t testing.TB, name, listen, natsConf string) *clusterNode {
	t.Helper()
	conf := filepath.Join(t.TempDir(), "nats.conf")
	advertise := ""
	if address := c.advertised[listen]; address != "" {
		advertise = fmt.Sprintf("advertise: %q, ", address)
	}
	text := fmt.Appendf([]byte(natsConf), "\nserver_name: %s\ncluster { name: status, listen: %q, %sroutes: [\"nats://%s\"] }\n",
		name, listen, advertise, strings.Join(c.routes, `", "nats://`))
	if err := os.WriteFile(conf, text, 0o600); err != nil {
		t.Fatal(err)
	}
	n := &clusterNode{Name: name, wrapper: c.wrapper, statuswire: &statuswire{DataDir: t.TempDir()}}
	copyKeys(t, c.keysDir, n.DataDir)
	n.flags = append([]string{"--nats", conf, "--http", freeAddress(t), "--nats-listen", freeAddress(t)}, c.flags...)
	c.Nodes = append(c.Nodes, n)
	n.start(t)
	return n
}

// stopDuringElections stops a node while the cluster may have no leader. The node may then
// fail to save its state and exit with code 1, but it must neither hang nor crash.
func (n *clusterNode) stopDuringElections(t testing.TB) {
	t.Helper()
	err := n.Stop()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() == 1 {
		t.Logf("%s: %v", n.Name, err)
	} else if err != nil {
		t.Errorf("stopping %s: %v", n.Name, err)
	}
}

// copyKeys copies DIR/keys, whose files nobody else may read.
func copyKeys(t testing.TB, from, to string) {
	t.Helper()
	if err := os.Mkdir(filepath.Join(to, "keys"), 0o700); err != nil {
		t.Fatal(err)
	}
	files, err := filepath.Glob(filepath.Join(from, "keys", "*"))
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err == nil {
			err = os.WriteFile(filepath.Join(to, "keys", filepath.Base(file)), text, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// start starts the node's next process, and does not wait for it.
func (n *clusterNode) start(t testing.TB) {
	t.Helper()
	s := launchWrapped(t, n.wrapper, n.DataDir, n.flags...)
	n.statuswire = s
	t.Cleanup(func() {
		s.Stop()
		if t.Failed() {
			t.Logf("the end of a log of %s:\n%s", n.Name, lastLines(s.Log(), 60))
		}
	})
}

// restart starts the node's next process when there is none, and waits until it is ready.
func (n *clusterNode) restart(t testing.TB) {
	t.Helper()
	n.start(t)
	if err := n.waitReady(); err != nil {
		t.Fatalf("%s: %v", n.Name, err)
	}
}

// others are all nodes but this one.
func (c *cluster) others(except *clusterNode) []*clusterNode {
	return slices.DeleteFunc(slices.Clone(c.Nodes), func(n *clusterNode) bool { return n == except })
}
