//go:build e2e

package e2e

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestPhoenixRejoinsOnOtherNodes(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, "--config", writeConfig(t, "phoenix { enabled: true }"))
	c.joinEdge(t, "e1")
	c.awaitReady(t)
	c.create(t, "c1")
	var urls []string
	for _, n := range c.Nodes {
		urls = append(urls, n.HTTP)
	}
	token, err := keys.ReadToken(keys.Dir(c.Nodes[0].DataDir), "service")
	testkit.Must(t, err)
	runNodeTests(t, "page", []string{
		"NODES=" + strings.Join(urls, " "), "SERVICE_TOKEN=" + token, "SECRET_FILE=" + filepath.Join(c.keysDir, "keys", "token.secret"),
	}, "configured/phoenix-cluster.mjs")
}
