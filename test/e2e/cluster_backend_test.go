//go:build e2e

package e2e

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/webhook"
)

// TestDirectoryNotificationReachesAllNodes checks that a change posted to one node invalidates
// the cached backend replies on all nodes.
func TestDirectoryNotificationReachesAllNodes(t *testing.T) {
	t.Parallel()
	var removed atomic.Bool
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"allowed":%t,"ttl":"10m"}`, !removed.Load())
	}))
	defer backend.Close()
	c := startCluster(t, 3, "--config", writeConfig(t, fmt.Sprintf(`
directory { kind: http, url: %q, timeout: 10s, secret_file: %q }`, backend.URL, writeConfig(t, backendSecret))))
	var tabs []*rawClient
	for _, n := range c.Nodes {
		b := n.logIn(t, "alice")
		if reason := b.sendOp(t, "SUB status.c1.engine 1"); reason != "" {
			t.Fatalf("%s refuses a member: %s", n.Name, reason)
		}
		tabs = append(tabs, b)
	}

	removed.Store(true)
	secrets, err := webhook.ParseSecrets([]byte(backendSecret))
	if err != nil {
		t.Fatal(err)
	}
	change := `{"conversation":"c1"}`
	post, err := http.NewRequestWithContext(t.Context(), http.MethodPost, c.Nodes[0].HTTP+"/v1/directory/changed", strings.NewReader(change))
	if err != nil {
		t.Fatal(err)
	}
	secrets.Sign(post.Header, "change-1", time.Now(), []byte(change))
	resp, err := http.DefaultClient.Do(post)
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	if resp.StatusCode != http.StatusNoContent {
		t.Fatalf("the notification got status %s", resp.Status)
	}
	for i, b := range tabs {
		if line := b.line(t); !strings.HasPrefix(line, "-ERR 'Permissions Violation for Subscription") {
			t.Errorf("%s sent the removed member %q", c.Nodes[i].Name, line)
		}
	}
}
