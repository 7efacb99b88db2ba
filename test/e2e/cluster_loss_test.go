//go:build e2e

package e2e

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/ops/readiness"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// wantHistory waits until the node's history of c1 has the given number of statuses.
func (n *clusterNode) wantHistory(t testing.TB, want int) {
	t.Helper()
	token := n.run(t, "token", "--user", "alice")
	testkit.Eventually(t, fmt.Sprintf("%s has all %d statuses", n.Name, want), func() bool {
		code, body := n.get(t, "/v1/conversations/c1/history?limit=10000", token)
		return code == http.StatusOK && strings.Count(body, `"text":"kept `) == want
	})
}

// localMessageCount returns the number of statuses in the node's replica.
func (n *clusterNode) localMessageCount(t testing.TB) float64 {
	t.Helper()
	return parseMetrics(t, metricsText(t, n.statuswire))[`statuswire_nats_stream_messages{stream="STATUS"}`]
}

// publish makes one attempt to publish a status through the node.
func (n *clusterNode) publish(t testing.TB, js jetstream.JetStream, text string) error {
	t.Helper()
	_, err := js.Publish(t.Context(), "status.c1.engine", fmt.Appendf(nil, `{"text":%q}`, text), jetstream.WithMsgID(text))
	return err
}

// rollingRestart adds an edge node and stops it, and then restarts each data node, the stream
// leader first. Meanwhile statuses are published and received by a client that starts on the
// edge. It returns the number of acknowledged statuses.
func (c *cluster) rollingRestart(t *testing.T) (acked int) {
	t.Helper()
	p := newSteadyPublisher(t, c)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var publishing sync.WaitGroup
	publishing.Go(func() { p.run(ctx) })

	nodes := c.Nodes
	edge := c.joinEdge(t, "edge")
	c.Nodes = nodes
	if err := edge.waitReady(); err != nil {
		t.Fatal(err)
	}
	browser := startNumberReceiver(t, append([]*clusterNode{edge}, nodes...), edge.run(t, "token", "--user", "alice"))
	from := p.ackedCount() + 1 // one may be in flight
	testkit.Eventually(t, "the edge's client receives statuses", func() bool { return browser.missing(from, from+20) == 0 })

	first := c.leader(t, "STATUS")
	for _, n := range append([]*clusterNode{edge, first}, c.others(first)...) {
		n.stopDuringElections(t)
		if n != edge {
			n.restart(t)
		}
	}
	stop()
	publishing.Wait()
	t.Logf("restarted one by one: %d acknowledged, the slowest after %v, refused %v", p.acked, p.slowest, p.errors)
	testkit.Eventually(t, "the edge's browser has them all", func() bool { return browser.missing(from, p.acked) == 0 })
	t.Logf("longest silence %v, errors %q", browser.longestSilence, browser.errors)
	return p.acked
}

func TestClusterKeepsDataThroughNodeFailures(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	survivor := c.Nodes[0]
	survivor.run(t, "conversation", "create", "c1", "--owner", "alice")
	ackedCount := c.rollingRestart(t)

	// Kill the leader. A backup requested during the election waits for the new leader.
	dead := c.leader(t, "STATUS")
	dead.Kill()
	backupNode := c.others(dead)[0]
	testkit.Eventually(t, "a backup is taken", func() bool {
		start := time.Now()
		r := backupNode.command(t, "", "backup", filepath.Join(t.TempDir(), "election.backup"))
		if r.code != 0 && time.Since(start) < readiness.ElectionGracePeriod { // split votes can outlast the backup's timeout
			t.Fatalf("a backup while a leader is elected: %+v", r)
		}
		return r.code == 0
	})
	dead.restart(t)

	// Kill two of the three nodes.
	js := survivor.service(t) // connect only now, because this node may have been the killed leader
	for _, n := range c.others(survivor) {
		n.Kill()
	}
	refused := func() bool {
		err := survivor.publish(t, js, "lost")
		var api *jetstream.APIError
		return errors.As(err, &api) && int(api.ErrorCode) == status.ErrUnavailable.ErrCode && strings.Contains(api.Description, "the cluster ")
	}
	backup := make(chan cliResult, 1)
	takeBackup := func() cliResult { return survivor.command(t, "", "backup", filepath.Join(t.TempDir(), "alone.backup")) }
	go func() { backup <- takeBackup() }() // gives up after 20 s
	testkit.Eventually(t, "a status is rejected as unavailable", refused)
	testkit.Eventually(t, "one more is refused", refused)
	if has := survivor.localMessageCount(t); has < float64(ackedCount) {
		t.Errorf("the last node holds %v statuses of %d", has, ackedCount)
	}
	testkit.Eventually(t, "/readyz reports the lost quorum", func() bool {
		code, body := survivor.get(t, "/readyz", "")
		return code == http.StatusServiceUnavailable && strings.Contains(body, "nothing has been stored for") && strings.Contains(body, "1 of 3 reachable, 2 needed")
	})
	if !strings.Contains(metricsText(t, survivor.statuswire), `statuswire_nats_stream_healthy{stream="STATUS"} 0`) {
		t.Error("the metrics do not report the stream as unhealthy")
	}
	r := <-backup
	testkit.Eventually(t, "backups fail", func() bool {
		if r.code == 0 { // a node that led all streams keeps leading for a few seconds
			r = takeBackup()
		}
		return r.code != 0
	})
	if strings.Contains(r.err, "no response") { // one that overlaps the loss of quorum may time out instead
		r = takeBackup()
	}
	if r.code != 1 || !strings.Contains(r.err, "the cluster has no quorum") {
		t.Errorf("a backup: %+v", r)
	}

	// Kill the last node, and restart all of them.
	survivor.Kill()
	for _, n := range c.Nodes {
		n.start(t)
	}
	start := time.Now()
	c.awaitReady(t)
	t.Logf("all are ready after %.1f s", time.Since(start).Seconds())
	for _, n := range c.Nodes {
		n.wantHistory(t, ackedCount)
	}

	// Restart one node with no stream data and outdated settings.
	replaced := c.Nodes[2]
	replaced.stopDuringElections(t)
	old := filepath.Join(t.TempDir(), "statuswire.conf")
	err := errors.Join(os.RemoveAll(filepath.Join(replaced.DataDir, "streams")), os.WriteFile(old, []byte("retention { max_per_subject: 1 }\n"), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	replaced.flags = append(replaced.flags, "--config", old)
	start = time.Now()
	replaced.restart(t)
	t.Logf("a node without stream data is ready after %.1f s", time.Since(start).Seconds())
	// A rejected status may still have been stored if it was in flight.
	if has, all := replaced.localMessageCount(t), survivor.localMessageCount(t); has != all || all < float64(ackedCount) {
		t.Errorf("it is ready, and holds %v statuses of %v", has, all)
	}
	replaced.wantHistory(t, ackedCount)
}
