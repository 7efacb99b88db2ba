//go:build compat

package compat

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

const operatorLinks = "admin/v1/admin/conversations/shared/links"

// populateBuildAndPayroll stores a run with a step, and another run.
func populateBuildAndPayroll(t *testing.T, n *node) {
	service := n.builtInToken(t, "service")
	n.cli(t, "conversation", "create", "shared", "--owner", "alice")
	for _, run := range [][2]string{{"build", "{}"}, {"compile", `{"parent":"build"}`}, {"payroll", "{}"}} {
		n.call(t, 200, service, "PUT "+sharedPath+"/runs/"+run[0], run[1])
		n.call(t, 200, service, "POST "+sharedPath+"/statuses", fmt.Sprintf(`{"category":"engine","run":%q,"text":"text of %[1]s"}`, run[0]))
	}
}

func checkOnlyBuild(t *testing.T, n *node, l link) {
	t.Helper()
	for path, want := range map[string]string{"": "text of compile", "/history": "text of compile", "/history?last=1": "text of compile", "/runs": "compile"} {
		if reply := n.call(t, 200, l.Token, "GET "+sharedPath+path, ""); !strings.Contains(reply, want) || strings.Contains(reply, "payroll") {
			t.Errorf("GET %q has %s, want %q and no other run", path, reply, want)
		}
	}
	n.call(t, 200, l.Token, "GET "+sharedPath+"/runs/compile", "")
	n.call(t, 404, l.Token, "GET "+sharedPath+"/runs/payroll", "")
}

func TestExistingLinksNarrowAndEndWithTheirKey(t *testing.T) {
	t.Parallel()
	n := newNode(t).start(t, latest.Binary(t))
	populateBuildAndPayroll(t, n)
	key := n.cli(t, "key", "create", "sharer", "--role", "service", "--manage-conversations", "--bearer")
	toRun := n.createLink(t, key, sharedPath+"/links", `{"run":"build"}`)
	ofOperator := n.createLink(t, n.builtInToken(t, "operator"), operatorLinks, "{}")
	n.stop(t)

	n.start(t, currentBinary(t))
	checkOnlyBuild(t, n, toRun)
	n.cli(t, "key", "revoke", "sharer")
	n.call(t, 401, toRun.Token, "GET "+sharedPath+"/history", "")
	n.call(t, 200, ofOperator.Token, "GET "+sharedPath+"/runs/payroll", "")
	newToRun := n.createLink(t, n.builtInToken(t, "operator"), operatorLinks, `{"run":"build"}`)
	key = n.cli(t, "key", "create", "later", "--role", "service", "--manage-conversations", "--bearer")
	ofLaterKey := n.createLink(t, key, sharedPath+"/links", "{}")
	n.stop(t)

	n.start(t, latest.Binary(t)) // it would show the whole conversation
	n.call(t, 404, newToRun.Token, "GET "+sharedPath+"/history", "")
	n.call(t, 401, toRun.Token, "GET "+sharedPath+"/history", "")
	n.call(t, 200, ofLaterKey.Token, "GET "+sharedPath+"/history", "")
	n.cli(t, "key", "revoke", "later") // this ends no link, like a revocation that is interrupted
	n.stop(t)

	n.start(t, currentBinary(t))
	operator := n.operator(t)
	testkit.Eventually(t, "the revocation to be completed", func() bool {
		return slices.ContainsFunc(storedMessages(t, operator, "AUDIT_ADMIN"), func(m *jetstream.RawStreamMsg) bool {
			return strings.Contains(string(m.Data), "the key later was revoked")
		})
	})
	n.call(t, 401, ofLaterKey.Token, "GET "+sharedPath+"/history", "")
}

func TestLinkIsNarrowWhileTheLatestReleaseOwnsTheRuns(t *testing.T) {
	t.Parallel()
	nodes, flags := startCluster(t, latest)
	nodes[0].stop(t) // one of the others now leads
	populateBuildAndPayroll(t, nodes[1])
	toRun := nodes[1].createLink(t, nodes[1].builtInToken(t, "operator"), operatorLinks, `{"run":"build"}`)
	nodes[0].start(t, currentBinary(t), flags[0]...)
	checkOnlyBuild(t, nodes[0], toRun)
}
