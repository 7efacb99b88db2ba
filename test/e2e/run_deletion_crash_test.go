//go:build e2e

package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// After these steps, a single nats-server 2.15.3 brings back one of the run's statuses.
func TestDeletedRunStaysDeletedAfterKill(t *testing.T) {
	t.Parallel()
	c := startAlone(t, nil)
	node := c.Nodes[0]
	c.create(t, "kept")
	c.create(t, "other")
	service := newHTTPPublisher(t, node.statuswire, "c1")
	js := node.service(t)
	publish := func(conversation, body string) {
		_, err := js.Publish(t.Context(), "status."+conversation+".engine", []byte(body))
		testkit.Must(t, err)
	}
	publish("kept", `{"text":"x"}`)
	publish("other", `{"text":"x"}`)
	service.mustRun(t, "PUT", "r", "{}")
	for i := range 200 {
		publish("c1", fmt.Sprintf(`{"run":"r","append":"a","text":%q}`, strings.Repeat("x", 4000)))
		if i == 100 {
			node.run(t, "conversation", "delete", "other")
		}
	}
	service.mustRun(t, "POST", "r/end", `{"state":"completed"}`)
	node.run(t, "run", "delete", "c1", "r")
	node.Kill()
	node.restart(t)
	testkit.Eventually(t, "only the kept status and the deletion's event are stored", func() bool { return node.storedCount(t) == 2 })
}
