//go:build stress

package e2e

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// The followers copy a restored stream from its leader afterwards. The backup is large, so
// that this outlasts the restore's other steps. A route's pings wait behind that data, so on a
// crowded machine the nodes would drop their routes.
func TestRestoredDataSurvivesLossOfLeader(t *testing.T) {
	const statuses, conversations = 200_000, 25
	one := startStatuswire(t)
	service, err := jetstream.New(connectAs(t, one, "service"), jetstream.WithPublishAsyncMaxPending(500), jetstream.WithPublishAsyncTimeout(testkit.WaitLimit))
	if err != nil {
		t.Fatal(err)
	}
	payload := fmt.Appendf(nil, `{"text":%q}`, strings.Repeat("x", 1000))
	for n := range conversations {
		one.run(t, "conversation", "create", fmt.Sprint("c", n), "--owner", "alice")
	}
	acks := make([]jetstream.PubAckFuture, statuses)
	for n := range acks {
		if acks[n], err = service.PublishAsync(fmt.Sprintf("status.c%d.engine", n%conversations), payload, jetstream.WithStallWait(testkit.WaitLimit)); err != nil {
			t.Fatal(err)
		}
	}
	for _, ack := range acks {
		select {
		case <-ack.Ok():
		case err := <-ack.Err():
			t.Fatal(err)
		}
	}
	file := filepath.Join(t.TempDir(), "backup")
	one.run(t, "backup", file)
	one.Kill()

	three := startClusterWithKeys(t, one.DataDir, 3)
	three.Nodes[0].run(t, "restore", file)
	leader := three.leader(t, "STATUS")
	leader.Kill()

	operator, err := jetstream.New(connectAs(t, three.others(leader)[0].statuswire, "operator"))
	if err != nil {
		t.Fatal(err)
	}
	for deadline := time.Now().Add(testkit.WaitLimit); ; time.Sleep(50 * time.Millisecond) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		stream, err := operator.Stream(ctx, "STATUS")
		cancel()
		if err == nil && !slices.Contains([]string{"", leader.Name}, stream.CachedInfo().Cluster.Leader) {
			if got := stream.CachedInfo().State.Msgs; got != statuses {
				t.Errorf("the new leader has %d statuses, want %d", got, statuses)
			}
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("the stream has no leader: %v", err)
		}
	}
}
