//go:build e2e

package e2e

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// openWithHistory subscribes to c1 as a new page of alice's.
func openWithHistory(t *testing.T, node *statuswire, token string) *nats.Subscription {
	t.Helper()
	nc, err := nats.Connect(node.WS+"/?history=100", nats.Token(token), nats.NoReconnect(), nats.Timeout(testkit.WaitLimit))
	testkit.Must(t, err)
	t.Cleanup(nc.Close)
	sub, err := nc.SubscribeSync("status.c1.*")
	testkit.Must(t, err)
	return sub
}

// textsUpTo returns the texts that arrive, up to and including last.
func textsUpTo(t *testing.T, sub *nats.Subscription, last string) (texts []string) {
	t.Helper()
	for !slices.Contains(texts, last) {
		texts = append(texts, nextText(t, sub))
	}
	return texts
}

func TestHistoryOmitsWhatRestoreUndid(t *testing.T) {
	t.Parallel()
	source := startStatuswire(t)
	source.run(t, "conversation", "create", "c1", "--owner", "alice")
	publishTexts(t, source, "status.c1.engine", "elsewhere")
	otherEpoch := filepath.Join(t.TempDir(), "backup")
	source.run(t, "backup", otherEpoch)
	source.Kill()

	c := startClusterWithKeys(t, source.DataDir, 3)
	c.joinEdge(t, "edge")
	c.awaitReady(t)
	c.create(t, "c1")
	first := c.Nodes[0].statuswire
	token := first.run(t, "token", "--user", "alice")

	var open []*nats.Subscription // they fill each node's replay cache
	for _, n := range c.Nodes {
		open = append(open, openWithHistory(t, n.statuswire, token))
	}
	publishTexts(t, first, "status.c1.engine", "kept")
	sameEpoch := filepath.Join(t.TempDir(), "backup")
	first.run(t, "backup", sameEpoch)
	publishTexts(t, first, "status.c1.engine", "undone")
	for _, sub := range open {
		textsUpTo(t, sub, "undone")
	}

	for _, restore := range []struct{ file, has string }{{sameEpoch, "kept"}, {otherEpoch, "elsewhere"}} {
		first.run(t, "restore", restore.file, "--replace")
		var pages []*nats.Subscription
		for _, n := range c.Nodes {
			pages = append(pages, openWithHistory(t, n.statuswire, token))
		}
		publishTexts(t, first, "status.c1.engine", "new")
		for i, sub := range pages {
			if got, want := textsUpTo(t, sub, "new"), []string{restore.has, "new"}; !slices.Equal(got, want) {
				t.Errorf("a new page on %s shows %q, want %q", c.Nodes[i].Name, got, want)
			}
		}
	}
}
