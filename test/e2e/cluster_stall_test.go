//go:build e2e

package e2e

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// After a stall, a node receives new statuses at once, but access changes only seconds later.
// Here it also leads the directory bucket, so it is the last to learn of changes made by the
// others.
func TestStalledNodeDeliversNothingAfterAccessLoss(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	c.create(t, "c1")
	farNode := c.leader(t, "KV_directory")
	nearNode := c.others(farNode)[0]
	nearNode.run(t, "conversation", "add", "c1", "--member", "bob", "--member", "carl")
	tabs := map[string]*numberReceiver{}
	for _, user := range []string{"alice", "bob", "carl"} {
		tabs[user] = startNumberReceiver(t, []*clusterNode{farNode}, nearNode.run(t, "token", "--user", user))
	}
	js, err := jetstream.New(connectAs(t, nearNode.statuswire, "service"))
	if err != nil {
		t.Fatal(err)
	}
	publish := func(n int) {
		testkit.Eventually(t, fmt.Sprint(n, " is stored"), func() bool { return nearNode.publish(t, js, fmt.Sprint("kept ", n)) == nil })
	}
	publish(0)
	for user, tab := range tabs {
		testkit.Eventually(t, user+" hears", func() bool { return tab.missing(0, 1) == 0 })
	}

	thaw, start := farNode.freeze(t), time.Now()
	testkit.Eventually(t, "the stall is long enough to be detected", func() bool { return time.Since(start) > 4*time.Second })
	for _, args := range [][]string{{"conversation", "remove", "c1", "--member", "bob"}, {"user", "block", "carl"}} {
		testkit.Eventually(t, strings.Join(args, " "), func() bool { return nearNode.command(t, "", args...).code == 0 })
	}
	const all = 50
	for n := 1; n < all; n++ {
		publish(n)
	}
	thaw()
	testkit.Eventually(t, "alice has everything", func() bool { return tabs["alice"].missing(0, all) == 0 })
	for _, user := range []string{"bob", "carl"} {
		testkit.Eventually(t, user+" is told", tabs[user].isRefused)
		if got := all - 1 - tabs[user].missing(1, all); got > 0 {
			t.Errorf("%s got %d statuses that were published later", user, got)
		}
	}
}
