//go:build e2e

package e2e

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// The follower needs seconds to notice, and sends to the frozen leader meanwhile.
func TestPlainPublishesSurviveFrozenLeader(t *testing.T) {
	t.Parallel()
	const count = 100
	c := startCluster(t, 3)
	leader := c.leader(t, "STATUS")
	follower := c.others(leader)[0]
	c.create(t, "c1")
	worker := newHTTPPublisher(t, follower.statuswire, "c2")
	worker.mustRun(t, "PUT", "r1", `{"timeout":"1h"}`)
	page := follower.subscribe(t, "alice", "status.c1.engine")
	service := connectAs(t, follower.statuswire, "service")

	thaw := leader.freeze(t)
	var texts []string
	var answer string
	for i := range count {
		text := fmt.Sprint("plain ", i)
		texts = append(texts, text)
		answer += text
		testkit.Must(t, service.Publish("status.c1.engine", fmt.Appendf(nil, `{"text":%q}`, text)))
		testkit.Must(t, service.Publish("status.c2.tool", []byte(deltaOf("r1", text))))
		testkit.Must(t, service.FlushTimeout(testkit.WaitLimit))
	}
	wantNext(t, "while the leader is frozen", page, texts...)

	thaw() // it now reads the first tries from its socket
	leader.awaitConversation(t, "c1")
	testkit.Must(t, service.Publish("status.c1.engine", []byte(`{"text":"last"}`)))
	wantNext(t, "afterwards", page, "last")
	testkit.Eventually(t, "an end without the count is rejected", func() bool {
		reply, err := service.Request("status.c2._run", []byte(`{"op":"end","run":"r1","state":"completed"}`), testkit.WaitLimit)
		return err == nil && bytes.Contains(reply.Data, []byte("sent_bytes"))
	})
	end := fmt.Appendf(nil, `{"op":"end","run":"r1","state":"completed","sent_bytes":%d}`, len(answer))
	testkit.Eventually(t, "the run ends", func() bool {
		reply, err := service.Request("status.c2._run", end, testkit.WaitLimit)
		return err == nil && status.ErrorOf(reply.Data) == nil
	})
	worker.wantRunText(t, "r1", answer)
}
