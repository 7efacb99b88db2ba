//go:build e2e

package e2e

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/golang-jwt/jwt/v5"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// A partitioned node takes no part in a deletion, but keeps statuses without a reply subject.
func TestWaitingStatusesDoNotReachNextOwnerOfID(t *testing.T) {
	t.Parallel()
	c := startPartitionableCluster(t, 0)
	index := c.follower(t)
	isolated := c.Nodes[index]
	other := c.others(isolated)[0]
	other.run(t, "conversation", "create", "reused", "--owner", "alice")
	isolated.awaitConversation(t, "reused")
	service := connectAs(t, isolated.statuswire, "service")
	publish := func(text string) {
		testkit.Must(t, service.Publish("status.reused.engine", []byte(`{"text":"`+text+`"}`)))
		testkit.Must(t, service.FlushTimeout(testkit.WaitLimit))
	}
	c.isolate(index)
	testkit.Eventually(t, "statuses wait", func() bool {
		publish("for alice")
		return strings.Contains(isolated.Log(), "wait until they can be stored")
	})
	for _, command := range []string{"delete reused", "create reused --owner carol"} {
		testkit.Eventually(t, "the others "+command, func() bool {
			return exec.Command(other.Bin, append(strings.Fields("conversation "+command), "--data", other.DataDir)...).Run() == nil
		})
	}
	publish("for carol")
	c.heal(index)
	token := signedToken(t, other.statuswire, jwt.MapClaims{"sub": "carol"})
	history := ""
	testkit.Eventually(t, "carol has her status", func() bool {
		_, history = other.get(t, "/v1/conversations/reused/history", token)
		return strings.Contains(history, "for carol")
	})
	if strings.Contains(history, "for alice") {
		t.Errorf("carol reads %s", history)
	}
}
