//go:build e2e

package test

import (
	"context"
	"errors"
	"fmt"
	"io"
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

// get returns what the server answers, "" when it does not.
func (n *clusterNode) get(t testing.TB, path, token string) (code int, body string) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, n.HTTP+path, nil)
	if err != nil {
		t.Fatal(err)
	}
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	client := n.client()
	client.Timeout = 20 * time.Second
	res, err := client.Do(req)
	if err != nil {
		return 0, err.Error()
	}
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	if err != nil {
		return 0, err.Error()
	}
	return res.StatusCode, string(text)
}

// wantHistory waits until a browser of the node reads so many statuses.
func (n *clusterNode) wantHistory(t testing.TB, want int) {
	t.Helper()
	token := n.run(t, "token", "--user", "alice")
	testkit.Eventually(t, fmt.Sprintf("%s has all %d statuses", n.Name, want), func() bool {
		code, body := n.get(t, "/v1/conversations/c1/history?limit=10000", token)
		return code == http.StatusOK && strings.Count(body, `"text":"kept `) == want
	})
}

// holds is how many statuses there are in the node's own copy.
func (n *clusterNode) localMessageCount(t testing.TB) float64 {
	t.Helper()
	return parseMetrics(t, metricsText(t, n.statuswire))[`statuswire_nats_stream_messages{stream="STATUS"}`]
}

// publish publishes one status through the node, and tries once.
func (n *clusterNode) publish(t testing.TB, js jetstream.JetStream, text string) error {
	t.Helper()
	_, err := js.Publish(t.Context(), "status.c1.engine", fmt.Appendf(nil, `{"text":%q}`, text), jetstream.WithMsgID(text))
	return err
}

// rollOver has an edge come and go, and restarts each node in order, the leader of the
// stream first, while statuses are published and a browser of the edge hears them. It
// returns how many were acknowledged.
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
	from := p.ackedCount() + 1 // one may be on its way
	testkit.Eventually(t, "the edge's browser hears what is published", func() bool { return browser.missing(from, from+20) == 0 })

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
	t.Logf("it was silent for %v, and told %q", browser.longestSilence, browser.errors)
	return p.acked
}

func TestClusterKeepsDataThroughNodeFailures(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	survivor := c.Nodes[0]
	survivor.run(t, "conversation", "create", "c1", "--owner", "alice")
	ackedCount := c.rollingRestart(t)

	// The leader dies: a backup that is asked for meanwhile waits for the next one.
	dead := c.leader(t, "STATUS")
	dead.Kill()
	backupNode := c.others(dead)[0]
	testkit.Eventually(t, "a backup is taken", func() bool {
		start := time.Now()
		r := backupNode.command(t, "", "backup", filepath.Join(t.TempDir(), "election.backup"))
		if r.code != 0 && time.Since(start) < readiness.ElectionTime { // split votes can outlast its patience
			t.Fatalf("a backup while a leader is elected: %+v", r)
		}
		return r.code == 0
	})
	dead.restart(t)

	// One of three is left.
	js := survivor.service(t) // not earlier: it may have been the leader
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
	testkit.Eventually(t, "a status is refused with the code that says so", refused)
	testkit.Eventually(t, "one more is refused", refused)
	survivor.wantHistory(t, ackedCount)
	testkit.Eventually(t, "/readyz says so", func() bool {
		code, body := survivor.get(t, "/readyz", "")
		return code == http.StatusServiceUnavailable && strings.Contains(body, "nothing has been stored for") && strings.Contains(body, "1 of 3 reachable, 2 needed")
	})
	if !strings.Contains(metricsText(t, survivor.statuswire), `statuswire_nats_stream_healthy{stream="STATUS"} 0`) {
		t.Error("the metrics do not say so")
	}
	r := <-backup
	testkit.Eventually(t, "there is no backup any more", func() bool {
		if r.code == 0 { // it led all streams, and goes on for some seconds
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

	// None is left, and all come back.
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

	// One comes back with an empty folder and old settings.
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
	t.Logf("one with an empty folder is ready after %.1f s", time.Since(start).Seconds())
	// What was refused may be stored all the same, as it was on its way.
	if has, all := replaced.localMessageCount(t), survivor.localMessageCount(t); has != all || all < float64(ackedCount) {
		t.Errorf("it is ready, and holds %v statuses of %v", has, all)
	}
	replaced.wantHistory(t, ackedCount)
}
