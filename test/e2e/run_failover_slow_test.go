//go:build stress

package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// With this many runs, recovery is slow enough for plain statuses to fill the category first.
func TestDeltaSurvivesFloodDuringFailover(t *testing.T) {
	c := startCluster(t, 3, "--config", writeConfig(t, "retention { max_per_subject: 10000 }"))
	leader := c.leader(t, "STATUS")
	var conversations []httpPublisher
	for i := range 30 {
		p := newHTTPPublisher(t, c.others(leader)[0].statuswire, fmt.Sprint("c", i))
		for run := range 100 {
			p.mustRun(t, "PUT", fmt.Sprint("r", run), `{"timeout":"1h"}`)
		}
		p.wantPostCode(t, 200, deltaOf("r0", "Do "))
		p.wantRunText(t, "r0", "Do ")
		conversations = append(conversations, p)
	}
	flooded := conversations[:4]
	for _, p := range flooded {
		p.wantPostCode(t, 200, deltaOf("r0", "NOT "))
	}
	leader.Kill()
	flood := strings.Repeat(`{"category":"tool","text":"plain"}`+"\n", 10_001)
	for _, p := range flooded {
		testkit.Eventually(t, "the flood is stored", func() bool { return p.post(t, flood, ndjsonType).Code == 200 })
	}
	for _, p := range flooded {
		testkit.Eventually(t, "the run continues", func() bool { return p.post(t, deltaOf("r0", "delete"), "Idempotency-Key: last").Code == 200 })
		p.mustRun(t, "POST", "r0/end", `{"state":"completed"}`)
		p.wantRunText(t, "r0", "Do NOT delete")
	}
}
