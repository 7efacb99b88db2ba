//go:build compat

package compat

import (
	"encoding/json"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// storedLinks holds read-only links to c1, which 0.6 added.
type storedLinks struct{ valid, revoked link }

type link struct {
	ID    string `json:"link"`
	Token string `json:"token"`
}

func populateLinks(t *testing.T, n *node) (links storedLinks) {
	const path = "admin/v1/admin/conversations/c1/links"
	operator := n.builtInToken(t, "operator")
	for _, l := range []*link{&links.valid, &links.revoked} {
		testkit.Must(t, json.Unmarshal([]byte(n.call(t, 201, operator, "POST "+path, "{}")), l))
	}
	n.call(t, 200, operator, "DELETE "+path+"/"+links.revoked.ID, "")
	return links
}

func (links storedLinks) check(t *testing.T, n *node) {
	n.call(t, 200, links.valid.Token, "GET /v1/conversations/c1/history", "")
	n.call(t, 404, links.valid.Token, "GET "+jobsPath+"/history", "")
	n.call(t, 401, links.revoked.Token, "GET /v1/conversations/c1/history", "")
}
