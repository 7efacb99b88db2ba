//go:build e2e

package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// A custom configuration file needs only the settings that differ from the defaults.
func TestExplicitDefaultsAreNotSettingsMismatch(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	first := c.Nodes[0]
	conf := filepath.Join(t.TempDir(), "statuswire.conf")
	join := func(name, text string) {
		if err := os.WriteFile(conf, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		c.flags = []string{"--config", conf}
		n := c.joinEdge(t, name)
		if err := n.waitReady(); err != nil {
			t.Fatal(err)
		}
		testkit.Eventually(t, name+" is discovered", func() bool { return strings.Contains(first.Log(), `msg="discovered a node" node=`+name) })
	}
	join("same", "keepalive { ping_interval: \"20s\" }\n")
	if strings.Contains(first.Log(), "another node has a different version or settings") {
		t.Error("an explicit default was reported as a mismatch")
	}
	join("other", "grant_lifetime: \"2h\"\nwebhooks: [{ url: \"http://"+freeAddress(t)+"\", secret: \""+webhookSecret+"\" }]\n")
	if !strings.Contains(first.Log(), `node=other differ="grant_lifetime, webhooks"`) {
		t.Error("a different setting was not reported")
	}
}
