//go:build e2e

package e2e

import (
	"bufio"
	"bytes"
	"fmt"
	"net"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// The subjects on which a follower asks its leader for a copy of a stream (nats-server 2.15.3), and on
// which a node asks the others to sync.
var (
	copyRequest = regexp.MustCompile(`^[RH]MSG (\S+ )?\$JSC\.SYNC\.`)
	syncRequest = regexp.MustCompile(`^[RH]MSG (\S+ )?peers\.ask\.sync\.`)
)

// copyBlocker relays a cluster's routes. It keeps followers from copying streams, while their Raft
// logs stay up to date.
type copyBlocker struct {
	syncsLeft atomic.Int64 // copies are blocked until this many sync requests have passed
	blocked   atomic.Int64 // number of blocked copy requests
}

// listen returns an address that leads to target.
func (b *copyBlocker) listen(t *testing.T, target string) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	testkit.Must(t, err)
	var relays sync.WaitGroup
	t.Cleanup(func() { listener.Close(); relays.Wait() }) // the nodes have stopped by then
	relays.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			server, err := net.Dial("tcp", target)
			if err != nil {
				client.Close()
				continue
			}
			relays.Go(func() { b.relay(server, client) })
			relays.Go(func() { b.relay(client, server) })
		}
	})
	return listener.Addr().String()
}

func (b *copyBlocker) relay(to, from net.Conn) {
	defer to.Close()
	for lines := bufio.NewReader(from); ; {
		line, err := lines.ReadBytes('\n')
		if syncRequest.Match(line) {
			b.syncsLeft.Add(-1)
		} else if copyRequest.Match(line) && b.syncsLeft.Load() > 0 {
			line = bytes.Replace(line, []byte("SYNC"), []byte("LOST"), 1)
			b.blocked.Add(1)
		}
		if _, writeErr := to.Write(line); err != nil || writeErr != nil {
			return
		}
	}
}

// startCluster starts three nodes that reach each other only through b.
func (b *copyBlocker) startCluster(t *testing.T, keysDir string) *cluster {
	c := &cluster{keysDir: keysDir, advertised: map[string]string{}}
	var listen, relayed []string
	for range 3 {
		address := freeAddress(t)
		c.advertised[address] = b.listen(t, address)
		listen, relayed = append(listen, address), append(relayed, c.advertised[address])
	}
	for i, address := range listen {
		c.routes = slices.Clone(relayed)
		c.routes[i] = address
		c.join(t, fmt.Sprint("n", i+1), address)
	}
	c.awaitReady(t)
	return c
}

// Unlike TestRestoredDataSurvivesLossOfLeader, this test does not depend on how long a copy takes.
func TestRestoreWaitsForCopiesOnMajority(t *testing.T) {
	t.Parallel()
	source := startStatuswire(t)
	source.run(t, "conversation", "create", "c1", "--owner", "alice")
	publishTexts(t, source, "status.c1.engine", "one", "two")
	file := filepath.Join(t.TempDir(), "backup")
	source.run(t, "backup", file)
	source.Kill()

	var routes copyBlocker
	c := routes.startCluster(t, source.DataDir)
	// A restore that has nothing to wait for sends two requests for each of its seven streams. One
	// that waits keeps asking, and so ends the block.
	routes.syncsLeft.Store(80)
	c.Nodes[0].run(t, "restore", file)
	if left := routes.syncsLeft.Load(); left > 0 {
		t.Fatalf("the restore ended while only the leader had the data (%d copies blocked, %d sync requests left)", routes.blocked.Load(), left)
	}
	if routes.blocked.Load() == 0 {
		t.Fatal("no copy was blocked: has nats-server changed the subject?")
	}

	leader := c.leader(t, "STATUS")
	leader.Kill()
	for _, n := range c.others(leader) {
		testkit.Eventually(t, n.Name+" has both statuses", func() bool { return n.localMessageCount(t) == 2 })
	}
}
