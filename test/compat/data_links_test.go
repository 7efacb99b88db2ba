//go:build compat

package compat

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// storedLinks holds read-only links to c1, which 0.6 added.
type storedLinks struct{ valid, revoked link }

type link struct {
	ID    string `json:"link"`
	Token string `json:"token"`
}

func (n *node) createLink(t *testing.T, token, path, body string) (l link) {
	t.Helper()
	testkit.Must(t, json.Unmarshal([]byte(n.call(t, 201, token, "POST "+path, body)), &l))
	return l
}

func populateLinks(t *testing.T, n *node) (links storedLinks) {
	const path = "admin/v1/admin/conversations/c1/links"
	operator := n.builtInToken(t, "operator")
	links.valid = n.createLink(t, operator, path, "{}")
	links.revoked = n.createLink(t, operator, path, "{}")
	n.call(t, 200, operator, "DELETE "+path+"/"+links.revoked.ID, "")
	return links
}

func (links storedLinks) check(t *testing.T, n *node) {
	n.call(t, 200, links.valid.Token, "GET /v1/conversations/c1/history", "")
	n.call(t, 404, links.valid.Token, "GET "+jobsPath+"/history", "")
	n.call(t, 401, links.revoked.Token, "GET /v1/conversations/c1/history", "")
}

// storedLinkRecords holds the links that depend on their records, which 0.7 added.
type storedLinkRecords struct {
	keepsRun  link
	keptUntil any // as that link sees it
	// limited was made by a key that has only the category engine.
	limited link
	// revokedWithAll is a link to the conversation unshared.
	revokedWithAll link
}

const sharedPath = "/v1/conversations/shared"

func populateLinkRecords(t *testing.T, n *node) (links storedLinkRecords) {
	const unsharedLinks = "admin/v1/admin/conversations/unshared/links"
	operator := n.builtInToken(t, "operator")
	service := n.builtInToken(t, "service")
	n.cli(t, "conversation", "create", "shared", "--owner", "alice")
	n.cli(t, "conversation", "create", "unshared", "--owner", "alice")

	n.call(t, 200, service, "PUT "+sharedPath+"/runs/build", "{}")
	n.call(t, 200, service, "POST "+sharedPath+"/runs/build/end", `{"state":"completed"}`)
	links.keepsRun = n.createLink(t, operator, "admin/v1/admin/conversations/shared/links", `{"run":"build","expires_in":"30d"}`)
	links.keptUntil = links.runKeptUntil(t, n)
	if links.keptUntil == nil {
		t.Fatal("the release does not say how long the link keeps its run")
	}

	n.call(t, 200, service, "POST "+sharedPath+"/statuses", `[{"category":"engine","text":"shown"},{"category":"tool","text":"hidden"}]`)
	key := n.cli(t, "key", "create", "sharer", "--role", "service", "--category", "engine", "--manage-conversations", "--bearer")
	links.limited = n.createLink(t, key, sharedPath+"/links", "{}")

	links.revokedWithAll = n.createLink(t, operator, unsharedLinks, "{}")
	n.call(t, 200, operator, "DELETE "+unsharedLinks, "")
	return links
}

func (links storedLinkRecords) runKeptUntil(t *testing.T, n *node) any {
	t.Helper()
	return flattenJSON(t, n.call(t, 200, links.keepsRun.Token, "GET "+sharedPath+"/runs/build", ""))[".kept_until"]
}

func (links storedLinkRecords) check(t *testing.T, n *node) {
	if got := links.runKeptUntil(t, n); got != links.keptUntil {
		t.Errorf("the link keeps its run until %v, want %v", got, links.keptUntil)
	}
	history := n.call(t, 200, links.limited.Token, "GET "+sharedPath+"/history", "")
	if !strings.Contains(history, "shown") || strings.Contains(history, "hidden") {
		t.Errorf("a link for the category engine reads: %s", history)
	}
	n.call(t, 401, links.revokedWithAll.Token, "GET /v1/conversations/unshared/history", "")
}
