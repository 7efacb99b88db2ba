//go:build e2e

package e2e

import (
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nuid"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// The status after the gap is not of the link's run, and no status of that run follows.
func TestLinkToRunIsToldOfAGap(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t, "--config", writeConfig(t, "retention { max_bytes: 1MB }\nresume { tail: 1KB }\n"))
	s.run(t, "conversation", "create", "c1", "--owner", "alice")
	link := parseLink(t, s.command(t, "", "share", "c1", "build"))
	name := nats.Name(nuid.Next())
	publishTexts(t, s, "status.c1.workflow", "before")
	first := connectWithClaim(t, s, link.token, name)
	first.follow(t, "status.c1.*")
	first.Close()

	s.wantReply(t, builtInToken(t, s, "service"), "PUT /v1/conversations/c1/runs/build", `{}`, 200)
	publishTexts(t, s, "status.c1.workflow", slices.Repeat([]string{strings.Repeat("x", 8000)}, 200)...)
	m, err := connectWithClaim(t, s, link.token, name).follow(t, "status.c1.*").NextMsg(testkit.WaitLimit)
	testkit.Must(t, err)
	if m.Header.Get(status.HeaderTruncated) == "" || !strings.Contains(string(m.Data), "may be missing") {
		t.Errorf("got %v %.100s", m.Header, m.Data)
	}
}
