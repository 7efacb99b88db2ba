//go:build e2e

package e2e

import (
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/ops/clusteradmin"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// adminRequest sends a request such as "GET /overview" to the node's admin API.
func (n *clusterNode) adminRequest(t *testing.T, token, request, body string) string {
	t.Helper()
	method, path, _ := strings.Cut(request, " ")
	r, err := http.NewRequestWithContext(t.Context(), method, n.Admin+"/v1/admin"+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Authorization", "Bearer "+token)
	response, err := n.client().Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	reply, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(reply)
}

func TestAdminAPICoversClusterWithEdge(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	edge, n2 := c.joinEdge(t, "edge"), c.Nodes[1]
	c.awaitReady(t)
	c.create(t, "c1")
	var key struct{ Token string }
	if err := json.Unmarshal([]byte(edge.run(t, "key", "create", "olga", "--role", "operator", "--bearer", "--json")), &key); err != nil {
		t.Fatal(err)
	}
	// A busy node may reply late, so poll for every expected reply.
	await := func(n *clusterNode, request, body string, parts ...string) (reply string) {
		t.Helper()
		defer func() {
			if t.Failed() {
				t.Logf("the last reply was %s", reply)
			}
		}()
		testkit.Eventually(t, n.Name+" answers "+request+" with "+strings.Join(parts, " and "), func() bool {
			reply = n.adminRequest(t, key.Token, request, body)
			return !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(reply, part) })
		})
		return reply
	}

	n2.subscribe(t, "alice", "status.c1.*")
	await(edge, "POST /conversations/c1/statuses", `{"category":"tool","text":"hello","id":"1"}`, `"seq":`)
	for _, n := range []*clusterNode{edge, n2} {
		await(n, "GET /conversations?q=ALI", "", `"id":"c1"`)
		await(n, "GET /conversations/c1/history?order=newest", "", `"text":"hello"`)
		await(n, "GET /conversations/c1/presence", "", `"user":"alice"`)
		await(n, "GET /conversations/c1/runs", "", `{"runs":[]}`)
		await(n, "GET /sessions?q=LIC&conversation=c1", "", `"id":"n2/`, `"transport":"websocket"`)
		await(n, "GET /diagnosis?user=alice&conversation=c1", "", `"finding":"subscribed"`)
	}

	var o clusteradmin.Overview
	testkit.Eventually(t, "the edge knows all nodes, and the leader and replicas of STATUS", func() bool {
		o = clusteradmin.Overview{}
		err := json.Unmarshal([]byte(await(edge, "GET /overview", "", `"ready":true`)), &o)
		return err == nil && len(o.Nodes) == 4 && o.MetaLeader != "" &&
			len(o.Streams) > 0 && o.Streams[0].Leader != "" && len(o.Streams[0].Replicas) == 2 && o.Streams[0].Messages == 1
	})
	if o.Nodes[0].Role != clusteradmin.RoleEdge || o.Nodes[0].Counters.Statuses == 0 || o.Nodes[2].Browsers != 1 {
		t.Errorf("the overview has %+v", o.Nodes)
	}

	// An edge forwards a run's statuses, so another node rejects this one.
	service := edge.service(t).Conn()
	testkit.Eventually(t, "the run's owner rejects a delta", func() bool {
		_, _ = service.Request("status.c1._run", []byte(`{"op":"start","run":"r","attempt":2}`), testkit.WaitLimit)
		m, err := service.Request("status.c1.engine", []byte(`{"run":"r","append":"a","text":"x","attempt":1}`), testkit.WaitLimit)
		return err == nil && strings.Contains(string(m.Data), "has replaced attempt")
	})
	await(edge, "GET /failures?key=service&conversation=c1", "", "has replaced attempt")
	await(edge, "GET /runs?state=running", "", `"attempt":2`)
	await(edge, "GET /conversations?activity=true", "", `"last_activity"`)
	await(edge, "GET /traffic", "", `"connections":1`)

	await(edge, "DELETE /users/alice/sessions", "", `"kicked":`)
	await(edge, "GET /audit?order=newest&actor=olga&kind=kicked", "", `"user":"alice"`, `"node":"n2"`)

	edge.Kill()
	await(n2, "GET /overview", "", `"ready":false`, `"silent":["edge"]`)
	for _, path := range []string{"/failures", "/traffic", "/sessions?q=a", "/conversations/c1/presence", "/diagnosis?user=alice&conversation=c1"} {
		await(n2, "GET "+path, "", `"silent":["edge"]`)
	}
}
