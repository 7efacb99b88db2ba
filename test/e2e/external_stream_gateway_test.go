//go:build e2e

package e2e

import (
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// startSupercluster starts two clusters of two servers. The stream is in C0, and clients connect to C1.
func startSupercluster(t *testing.T) *theirStream {
	t.Helper()
	var routes, gateways [4]string
	for i := range routes {
		routes[i] = freeAddress(t)
		gateways[i] = freeAddress(t)
	}
	s := &theirStream{name: "QUEUE"}
	for i := range routes {
		s.theirServer = startTheirServer(t, fmt.Sprintf(`server_name: s%d
			jetstream { store_dir: %q }
			cluster { name: C%[3]d, listen: %q, routes: ["nats://%s"] }
			gateway { name: C%[3]d, listen: %[6]q, gateways: [{ name: C0, url: "nats://%s" }, { name: C1, url: "nats://%s" }] }
			accounts { A { jetstream: enabled, users: [{ user: statuswire, password: statuswire }] }, SYS {} }
			system_account: SYS
			no_auth_user: statuswire`, i, t.TempDir(), i/2, routes[i], routes[i^1], gateways[i], gateways[0], gateways[2]))
	}
	s.connect(t)
	s.create(t, jetstream.StreamConfig{Name: "QUEUE", Subjects: []string{"queue.*.*"}, Placement: &jetstream.Placement{Cluster: "C0"}})
	return s
}

func TestGatewayHasNoLimitsOfLeafNode(t *testing.T) {
	t.Parallel()
	theirs := startSupercluster(t)
	directory := startPatchyDirectory(t)
	directory.failing.Store("slow", true)
	s := startStatuswire(t, directory.flags(t, theirs.Address)...)
	theirs.publish(t, "queue.slow._run", `{"op":"start","run":"r"}`)
	theirs.publishTexts(t, "slow", largeText)
	theirs.publish(t, "queue.slow._run", `{"op":"update","run":"r","title":"`+largeText+`"}`, `{"op":"end","run":"r","state":"completed"}`)
	theirs.publish(t, "queue.a._run", `{"op":"start","run":"r"}`)
	theirs.awaitDrained(t)
	directory.failing.Clear()
	s.awaitEndedRun(t, "slow", "r", status.RunCompleted, "")

	_, err := theirs.js.PauseConsumer(t.Context(), "QUEUE", "statuswire", time.Now().Add(time.Hour))
	testkit.Must(t, err)
	theirs.publishTexts(t, "b", "unread")
	reply, err := theirs.nc.Request("status.a._run", []byte(`{"op":"end","run":"r","state":"completed"}`), testkit.WaitLimit)
	testkit.Must(t, err)
	if refusal := status.ErrorOf(reply.Data); refusal != nil {
		t.Errorf("the end has waited for another conversation: %v", refusal)
	}
}
