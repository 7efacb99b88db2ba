//go:build e2e

package e2e

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestJobIsCancelledAndDeletedAcrossLeaderLoss(t *testing.T) {
	t.Parallel()
	const steps = 100
	c := startCluster(t, 3)
	leader := c.leader(t, "STATUS")
	node := c.others(leader)[0].statuswire
	service := newHTTPPublisher(t, node, "c1")
	alice := service.asUser(t, "alice")
	service.mustRun(t, "PUT", "job", `{"queued":true}`)
	service.mustRun(t, "PUT", "held", `{"parent":"job","attempt":1,"timeout":"1h"}`)
	service.mustRun(t, "PUT", "held/questions/q", `{"text":"Go?","approvers":["bob"]}`)
	if code, reply, _ := alice.runRetried(t.Context(), "POST", "held/questions/q/answer", `{"value":1}`); code != http.StatusForbidden {
		t.Errorf("an answer of another user gets %d %s", code, reply)
	}
	for i := range steps - 1 {
		service.mustRun(t, "PUT", fmt.Sprint(i), `{"parent":"job","queued":true}`)
	}
	alice.mustRun(t, "POST", "job/cancel", "")
	leader.Kill()
	if code, reply, _ := service.runRetried(t.Context(), "PATCH", "held", `{"cancelable":false}`); code != http.StatusConflict {
		t.Errorf("the point of no return gets %d %s", code, reply)
	}
	service.mustRun(t, "POST", "held/release", "")
	testkit.Eventually(t, "the job is cancelled", func() bool { return service.mustRun(t, "GET", "job", "").State == status.RunCancelled })
	if got := *service.mustRun(t, "GET", "job", "").Children; got != (status.StepCounts{Cancelled: steps}) {
		t.Errorf("the steps are %+v", got)
	}

	node.run(t, "run", "delete", "c1", "job")
	var events map[string][]string
	testkit.Eventually(t, "each run has only the event of its deletion", func() bool { // the replica may lag
		events = runEventsSeenBy(t, alice)
		delete(events, "") // the line that ends the history
		for _, kinds := range events {
			if len(kinds) != 1 {
				return false
			}
		}
		return len(events) == steps+1
	})
	wantContains(t, "the job's event", events["job"][0], "deleted")
}
