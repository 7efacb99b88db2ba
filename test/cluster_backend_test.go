//go:build e2e

package test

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

// TestAChangePostedToOneNodeHoldsOnAll has a team's back end say for how long its answers
// may be believed, and take one back.
func TestAChangePostedToOneNodeHoldsOnAll(t *testing.T) {
	t.Parallel()
	var expelled atomic.Bool
	backEnd := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"allowed":%t,"ttl":"10m"}`, !expelled.Load())
	}))
	defer backEnd.Close()
	c := startCluster(t, 3, "--config", writeConfig(t, fmt.Sprintf(`
directory { kind: http, url: %q, timeout: 10s, secret_file: %q }`, backEnd.URL, writeConfig(t, backEndSecret))))
	var tabs []*browser
	for _, n := range c.Nodes {
		b := n.tab(t, "alice")
		if why := b.ask(t, "SUB status.c1.engine 1"); why != "" {
			t.Fatalf("%s refuses a member: %s", n.Name, why)
		}
		tabs = append(tabs, b)
	}

	expelled.Store(true)
	secrets, err := webhook.ParseSecrets([]byte(backEndSecret))
	if err != nil {
		t.Fatal(err)
	}
	change := `{"conversation":"c1"}`
	post, err := http.NewRequestWithContext(t.Context(), http.MethodPost, c.Nodes[0].HTTP+"/v1/directory/changed", strings.NewReader(change))
	if err != nil {
		t.Fatal(err)
	}
	secrets.Sign(post.Header, "change-1", time.Now(), []byte(change))
	answer, err := http.DefaultClient.Do(post)
	if err != nil {
		t.Fatal(err)
	}
	answer.Body.Close()
	if answer.StatusCode != http.StatusNoContent {
		t.Fatalf("the change is answered %s", answer.Status)
	}
	for i, b := range tabs {
		if line := b.line(t); !strings.HasPrefix(line, "-ERR 'Permissions Violation for Subscription") {
			t.Errorf("%s tells who is expelled %q", c.Nodes[i].Name, line)
		}
	}
}
