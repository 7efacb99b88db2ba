package e2e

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
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// cluster is a set of nodes on loopback that share the same keys.
type cluster struct {
	Nodes []*clusterNode

	keysDir string   // data directory that the keys are copied from
	routes  []string // route addresses of the data nodes
	flags   []string // passed to every node
	wrapper []string // wrapper command for every node; see launchWrapped
	// advertised maps a node's route listen address to its advertised address, if they differ.
	advertised map[string]string
}

// clusterNode is one node. It keeps its data directory and addresses across restarts.
type clusterNode struct {
	*statuswire // the current process

	Name    string // server_name
	flags   []string
	wrapper []string // wrapper command; see launchWrapped
}

// startCluster starts nodes n1, n2, … with the given extra `serve` flags, and waits until all
// are ready. They are stopped when the test ends, and their logs are shown if it failed.
func startCluster(t testing.TB, size int, flags ...string) *cluster {
	t.Helper()
	dir := t.TempDir()
	if _, err := keys.Load(dir); err != nil {
		t.Fatal(err)
	}
	return startClusterWithKeys(t, dir, size, flags...)
}

// startClusterWithKeys is like startCluster, but uses the keys in dataDir.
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

// awaitReady waits for all nodes concurrently, because they depend on each other.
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

// join starts another node with an empty data directory and the cluster's keys. It does not
// wait for the node.
func (c *cluster) join(t testing.TB, name, listen string) *clusterNode {
	t.Helper()
	return c.joinWith(t, name, listen, string(root.DefaultNATSConfig()))
}

// joinEdge is like join, for a node that stores no data.
func (c *cluster) joinEdge(t testing.TB, name string) *clusterNode {
	t.Helper()
	return c.joinWith(t, name, freeAddress(t), edgeConfig())
}

func edgeConfig() string {
	before, rest, _ := strings.Cut(string(root.DefaultNATSConfig()), "\njetstream {")
	_, after, _ := strings.Cut(rest, "\n}\n")
	return before + "\njetstream: disabled\n" + after
}

// nodeConfig returns natsConf with the settings that make it a node of the cluster.
func (c *cluster) nodeConfig(name, listen, natsConf string) []byte {
	advertise := ""
	if address := c.advertised[listen]; address != "" {
		advertise = fmt.Sprintf("advertise: %q, ", address)
	}
	return fmt.Appendf([]byte(natsConf), "\nserver_name: %s\ncluster { name: status, listen: %q, %sroutes: [\"nats://%s\"] }\n",
		name, listen, advertise, strings.Join(c.routes, `", "nats://`))
}

func (c *cluster) joinWith(t testing.TB, name, listen, natsConf string) *clusterNode {
	t.Helper()
	conf := filepath.Join(t.TempDir(), "nats.conf")
	if err := os.WriteFile(conf, c.nodeConfig(name, listen, natsConf), 0o600); err != nil {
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

// copyKeys copies DIR/keys with owner-only permissions.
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

// freeListeners are settings for a server with a fixed HTTP port, which would otherwise bind the
// default ports. A later setting replaces them.
const freeListeners = "metrics: \"127.0.0.1:0\"\nadmin_http: \"127.0.0.1:0\"\n"

// withFreeListeners returns `serve` flags whose configuration file starts with freeListeners.
func withFreeListeners(t testing.TB, flags []string) []string {
	t.Helper()
	for i, flag := range slices.Backward(flags) {
		if flag == "--config" {
			text, err := os.ReadFile(flags[i+1])
			testkit.Must(t, err)
			// The copy is in the same directory, because paths are relative to the file.
			file, err := os.CreateTemp(filepath.Dir(flags[i+1]), "*.conf")
			testkit.Must(t, err)
			_, err = file.WriteString(freeListeners + string(text))
			testkit.Must(t, errors.Join(err, file.Close()))
			return slices.Replace(slices.Clone(flags), i+1, i+2, file.Name())
		}
	}
	return append(slices.Clone(flags), "--config", writeConfig(t, freeListeners))
}

// start starts a new process for the node and does not wait for it.
func (n *clusterNode) start(t testing.TB) {
	t.Helper()
	s := launchWrapped(t, n.wrapper, n.DataDir, withFreeListeners(t, n.flags)...)
	n.statuswire = s
	t.Cleanup(func() {
		s.Stop()
		if t.Failed() {
			t.Logf("the end of a log of %s:\n%s", n.Name, lastLines(s.Log(), 60))
		}
	})
}

// restart starts a stopped node and waits until it is ready.
func (n *clusterNode) restart(t testing.TB) {
	t.Helper()
	n.start(t)
	if err := n.waitReady(); err != nil {
		t.Fatalf("%s: %v", n.Name, err)
	}
}

// others returns all nodes except the given one.
func (c *cluster) others(except *clusterNode) []*clusterNode {
	return slices.DeleteFunc(slices.Clone(c.Nodes), func(n *clusterNode) bool { return n == except })
}
