//go:build e2e

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestClusterFailsRunsWhenMajorityLosesPower(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	p := newHTTPPublisher(t, c.Nodes[2].statuswire, "c1")
	for i, step := range []struct {
		killed, rebooted int
		lost, reset      bool
	}{
		{killed: 1, rebooted: 1},
		{killed: 3},
		{killed: 3, rebooted: 1},
		{killed: 3, rebooted: 3, lost: true},
		{killed: 3, rebooted: 3, lost: true},
		{killed: 2, rebooted: 2, lost: true, reset: true},
		{killed: 3},
	} {
		run := fmt.Sprint("r", i)
		p.mustRun(t, "PUT", run, `{"timeout":"10m"}`)
		_, seq, before := p.texts(t)
		for _, n := range c.Nodes[:step.killed] {
			n.Kill()
		}
		for _, n := range c.Nodes[:step.rebooted] {
			simulateReboot(t, n.DataDir)
		}
		for _, n := range c.Nodes[:step.killed] {
			n.start(t)
		}
		c.awaitReady(t)
		for _, n := range c.Nodes {
			p.s = n.statuswire
			if got := p.mustRun(t, "GET", run, "").State; (got == status.RunFailed) != step.lost {
				t.Errorf("%+v: the run is %s on %s", step, got, n.Name)
			}
			if _, _, after := p.texts(t); (after != before) != (step.killed == 3 || step.reset) {
				t.Fatalf("%+v: the epoch went from %s to %s on %s", step, before, after, n.Name)
			}
			p.wantValidPosition(t, before, seq, !step.reset)
		}
	}
}

func TestClusterRefusesOldCopyOfOneNodeButNotOfAll(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	p := newHTTPPublisher(t, c.Nodes[2].statuswire, "c1")
	publishTexts(t, p.s, "status.c1.engine", "kept")
	_, kept, keptEpoch := p.texts(t)
	var copies []string // from different moments
	for _, n := range c.Nodes {
		testkit.Must(t, n.Stop())
		copies = append(copies, copyStreams(t, n.DataDir))
		n.start(t)
		c.awaitReady(t)
	}
	p.s = c.Nodes[2].statuswire
	publishTexts(t, p.s, "status.c1.engine", "undone")
	_, undone, undoneEpoch := p.texts(t)

	old := c.Nodes[0]
	testkit.Must(t, old.Stop())
	putCopyBack(t, old.DataDir, copies[0])
	for range 2 {
		old.start(t)
		if err := old.waitReady(); err == nil {
			t.Fatal("the old copy has started")
		}
		wantContains(t, "the log", old.Log(), "is an old copy", "Delete the directory "+filepath.Join(old.DataDir, "streams"))
	}
	testkit.Must(t, os.RemoveAll(filepath.Join(old.DataDir, "streams")))
	old.start(t)
	c.awaitReady(t)
	p.s = old.statuswire
	p.wantTexts(t, "kept", "undone")

	for i, n := range c.Nodes {
		n.Kill()
		putCopyBack(t, n.DataDir, copies[i])
	}
	for _, n := range c.Nodes {
		n.start(t)
	}
	c.awaitReady(t)
	publishTexts(t, old.statuswire, "status.c1.engine", "new", "newer")
	for _, n := range c.Nodes {
		p.s = n.statuswire
		p.wantValidPosition(t, keptEpoch, kept, true)
		p.wantValidPosition(t, undoneEpoch, undone, false)
	}
}

func TestClusterSyncsAccessRemovalOnMajority(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	var traces []blockTrace
	for _, n := range c.Nodes {
		trace := newBlockTrace(t)
		traces, n.wrapper = append(traces, trace), trace.launcher()
		testkit.Must(t, n.Stop())
		n.postponeSyncs(t)
		n.restart(t)
	}
	c.joinEdge(t, "edge")
	c.awaitReady(t)
	block := func(through *clusterNode, user string) {
		through.run(t, "user", "block", user)
		synced := 0
		for _, trace := range traces {
			if trace.synced(t, "_js_", "revocations.block."+status.UserID(user).Token()) {
				synced++
			}
		}
		if synced < 2 {
			t.Errorf("a block through %s is in %d synced Raft logs", through.Name, synced)
		}
	}
	for _, n := range c.Nodes {
		block(n, "first-"+n.Name)
	}
	testkit.Must(t, c.Nodes[0].Stop())
	for _, n := range c.Nodes[1:] {
		block(n, "second-"+n.Name)
	}
}

func TestRemovedStatusesKeepPositions(t *testing.T) {
	t.Parallel()
	config := settingsFile(t, "retention { max_age: \"1m\" }\n")
	p := newHTTPPublisher(t, startStatuswire(t, "--config", config), "c1")
	backup := filepath.Join(t.TempDir(), "backup")
	p.s.run(t, "backup", backup)
	for _, remove := range map[string]func(){
		"restore": func() { p.s.run(t, "restore", "--replace", backup) },
		"deletion": func() {
			p.s.run(t, "conversation", "delete", "c1")
			p.s.run(t, "conversation", "create", "c1", "--owner", "alice")
		},
		"expiry": func() {
			testkit.Eventually(t, "the statuses to expire", func() bool { left, _, _ := p.texts(t); return len(left) == 0 })
		},
	} {
		publishTexts(t, p.s, "status.c1.engine", "one", "two")
		_, seq, before := p.texts(t)
		remove()
		p.s.Kill()
		p.s = startStatuswireIn(t, p.s.DataDir, "--config", config)
		p.wantValidPosition(t, before, seq, true)
	}
}
