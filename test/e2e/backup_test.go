//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// backgroundLoad publishes numbered statuses and records which were acknowledged.
type backgroundLoad struct {
	stop  context.CancelFunc
	done  sync.WaitGroup
	texts []string // acknowledged, in order; read only after finish
}

func startLoad(t *testing.T, s *statuswire, label string) *backgroundLoad {
	t.Helper()
	js, err := jetstream.New(connectAs(t, s, "service"), jetstream.WithDefaultTimeout(testkit.WaitLimit))
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	l := &backgroundLoad{stop: stop}
	l.done.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			text := fmt.Sprintf("%s %d", label, i)
			if _, err := js.Publish(t.Context(), "status.c1.engine", fmt.Appendf(nil, `{"text":%q}`, text)); err != nil {
				t.Errorf("%s: %v", text, err)
				return
			}
			l.texts = append(l.texts, text)
		}
	})
	return l
}

func (l *backgroundLoad) finish() []string {
	l.stop()
	l.done.Wait()
	return l.texts
}

// backupUnderLoad takes a backup while statuses are published to tab. It returns the backup
// file, the id of an event that is certainly in the backup (seen), and the id of the last event
// that tab received, which is not (ahead).
func backupUnderLoad(t *testing.T, s *statuswire, tab *curl, label string) (file, seen, ahead string) {
	t.Helper()
	l := startLoad(t, s, label)
	for range 50 {
		seen = tab.next()["id"]
	}
	file = filepath.Join(t.TempDir(), label+".backup")
	if out := s.run(t, "backup", file); !strings.HasPrefix(out, "wrote "+file) {
		t.Errorf("backup says %q", out)
	}
	publishTexts(t, s, "status.c1.tool", "the last of "+label)
	all := l.finish()
	for e := tab.next(); ; e = tab.next() {
		ahead = e["id"]
		if text := e.text(); text == "the last of "+label {
			break
		}
	}
	for len(tab.events) > 0 {
		ahead = tab.next()["id"]
	}
	if len(all) < 50 {
		t.Fatalf("only %d were published", len(all))
	}
	return file, seen, ahead
}

// TestMigrateToClusterAndBack moves the data with backups taken under load. Reconnecting
// clients resume where they left off.
func TestMigrateToClusterAndBack(t *testing.T) {
	t.Parallel()
	one := startStatuswire(t)
	one.run(t, "conversation", "create", "c1", "--owner", "alice")
	token := one.run(t, "token", "--user", "alice")
	one.appendToRun(t, token, "a", "a")
	file, seen, ahead := backupUnderLoad(t, one, startCurl(t, one, "c1/events", token), "one")
	if err := one.Stop(); err != nil {
		t.Fatal(err)
	}

	three := startClusterWithKeys(t, one.DataDir, 3)
	three.Nodes[0].run(t, "restore", file, "--keep-runs-open")
	for _, n := range three.Nodes {
		checkResumeAfterRestore(t, n.statuswire, token, seen, ahead)
	}
	three.replace(t, three.Nodes[2])
	three.Nodes[2].waitForConversation(t, token)
	three.Nodes[2].appendToRun(t, token, "b", "ab")
	leader := three.leader(t, "STATUS")
	tab := startCurl(t, three.others(leader)[0].statuswire, "c1/events", token)
	file, seen, ahead = backupUnderLoad(t, three.others(leader)[1].statuswire, tab, "three")
	for _, n := range three.Nodes {
		n.Kill()
	}

	back := t.TempDir()
	copyKeys(t, one.DataDir, back)
	again := startStatuswireIn(t, back)
	again.run(t, "restore", file, "--keep-runs-open")
	checkResumeAfterRestore(t, again, token, seen, ahead)
	again.Kill()
	again = startStatuswireIn(t, back)
	checkResumeAfterRestore(t, again, token, seen, ahead)
	again.appendToRun(t, token, "c", "abc")
}

// checkResumeAfterRestore reconnects one client that is behind the backup and one that is ahead
// of it. Both must get new statuses, and the first also those that it missed.
func checkResumeAfterRestore(t *testing.T, s *statuswire, token, seen, ahead string) {
	t.Helper()
	s.waitForConversation(t, token)
	behind := startCurl(t, s, "c1/events", token, "-H", "Last-Event-ID: "+seen)
	before := startCurl(t, s, "c1/events", token, "-H", "Last-Event-ID: "+ahead)
	text := "new " + time.Now().String()
	publishTexts(t, s, "status.c1.tool", text)
	e := before.next()
	for e["event"] == "status" && strings.HasPrefix(e.text(), "new ") && e.text() != text {
		e = before.next() // from an earlier call
	}
	if e.text() != text {
		t.Errorf("client ahead of the backup got %v", e)
	}
	missed := 0
	for e = behind.next(); e.text() != text; e = behind.next() {
		if e["event"] != "status" {
			t.Fatalf("client behind the backup got %v", e)
		}
		missed++
	}
	if missed == 0 {
		t.Error("client behind the backup got no missed statuses")
	}
}

// waitForConversation waits until this node knows c1, which may have been created on another
// node.
func (s *statuswire) waitForConversation(t *testing.T, token string) {
	t.Helper()
	for deadline := time.Now().Add(testkit.WaitLimit); time.Now().Before(deadline); time.Sleep(20 * time.Millisecond) {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, s.HTTP+"/v1/conversations/c1/history?limit=1", nil)
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("Authorization", "Bearer "+token)
		res, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		res.Body.Close()
		if res.StatusCode == http.StatusOK {
			return
		}
	}
	t.Fatal("the conversation is not known")
}

// replace permanently removes a node and adds an empty one with a different name.
func (c *cluster) replace(t *testing.T, old *clusterNode) {
	t.Helper()
	peer := c.others(old)[0]
	remove := func() cliResult { return peer.command(t, "", "node", "remove", old.Name) }
	if r := remove(); r.code != 1 || !strings.Contains(r.err, old.Name+": the node is still running: shut it down") {
		t.Errorf("removing a running node: %+v", r)
	}
	old.Kill()
	for r := remove(); r.code != 0; r = remove() { // the cluster takes a moment to notice
		if !strings.Contains(r.err, "is still running") {
			t.Fatalf("removing a stopped node: %+v", r)
		}
	}
	i := slices.Index(c.Nodes, old)
	c.Nodes = slices.Delete(c.Nodes, i, i+1)
	fresh := c.join(t, old.Name+"b", c.routes[i])
	if err := fresh.waitReady(); err != nil {
		t.Fatal(err)
	}
	js, err := jetstream.New(connectAs(t, peer.statuswire, "operator"))
	if err != nil {
		t.Fatal(err)
	}
	for deadline := time.Now().Add(testkit.WaitLimit); ; time.Sleep(50 * time.Millisecond) {
		stream, err := js.Stream(t.Context(), "STATUS")
		isCurrent := func(p *jetstream.PeerInfo) bool { return p.Name == fresh.Name && p.Current }
		if err == nil && (stream.CachedInfo().Cluster.Leader == fresh.Name || slices.ContainsFunc(stream.CachedInfo().Cluster.Replicas, isCurrent)) {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("the new node does not get the stream: %v", err)
		}
	}
}
