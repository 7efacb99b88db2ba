package e2e

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// awaitConversation waits until services can publish to c through the node.
func (n *clusterNode) awaitConversation(t *testing.T, c string) {
	t.Helper()
	js := n.service(t)
	for deadline := time.Now().Add(testkit.WaitLimit); ; time.Sleep(50 * time.Millisecond) {
		_, err := js.Publish(t.Context(), "status."+c+".info", []byte(`{"text":"ready?"}`))
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("%s does not know %s: %v", n.Name, c, err)
		}
	}
}

func (n *clusterNode) service(t *testing.T) jetstream.JetStream {
	t.Helper()
	js, err := jetstream.New(connectAs(t, n.statuswire, "service"))
	if err != nil {
		t.Fatal(err)
	}
	return js
}

// publishWithFrozenNode returns the median publish latency while another node is frozen. With a
// queue group across all nodes, one publish in three would wait for the frozen node.
func publishWithFrozenNode(t *testing.T, c *cluster) time.Duration {
	leader := c.leader(t, "STATUS")
	frozen := c.others(leader)[0]
	activeNode := slices.DeleteFunc(c.others(leader), func(n *clusterNode) bool { return n == frozen })[0]
	js := activeNode.service(t)
	submissions := func() float64 {
		return parseMetrics(t, metricsText(t, activeNode.statuswire))["statuswire_submissions_total"]
	}
	want := submissions()
	frozen.freeze(t)
	var took []time.Duration
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(6 * time.Second); time.Now().Before(end) || len(took) < 100; <-tick.C {
		start := time.Now()
		testkit.Eventually(t, "a status is stored", func() bool { // a busy machine may cause an election
			_, err := js.Publish(t.Context(), "status.c1.engine", []byte(`{"text":"hi"}`), jetstream.WithRetryAttempts(0))
			if !errors.Is(err, jetstream.ErrNoStreamResponse) {
				want++
			}
			return err == nil
		})
		took = append(took, time.Since(start))
	}
	testkit.Eventually(t, activeNode.Name+" has taken every attempt itself", func() bool { return submissions() >= want })
	slices.Sort(took)
	median := took[len(took)/2]
	t.Logf("%d publishes: p50 %v, p99 %v, longest %v", len(took), median, took[len(took)*99/100], took[len(took)-1])
	return median
}
