//go:build e2e

package e2e

import (
	"crypto/tls"
	"fmt"
	"path/filepath"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/certificatetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// TestServicesSurviveBadDay has the same client in a cluster.
func TestPublishSentWithLoginIsAcknowledged(t *testing.T) {
	t.Parallel()
	t.Run("TCP", func(t *testing.T) {
		t.Parallel()
		s := startStatuswire(t)
		wantPipelinedPublishes(t, s, createServiceKeys(t, s), nil)
	})
	t.Run("TLS", func(t *testing.T) {
		t.Parallel()
		dir := t.TempDir()
		ca := certificatetest.New(t, dir)
		cert, key := ca.Write(t, dir, "nats.example.com")
		trust := ca.Client()
		trust.ServerName = "nats.example.com"
		s := startStatuswire(t, "--nats", writeConfig(t, fmt.Sprintf("tls { cert_file: %q, key_file: %q }", cert, key)))
		wantPipelinedPublishes(t, s, createServiceKeys(t, s), trust)
	})
	t.Run("a copy of nats.conf", func(t *testing.T) {
		t.Parallel()
		released, err := filepath.Abs("../../internal/store/natsconf/nats-0.9.conf")
		testkit.Must(t, err)
		s := startStatuswire(t, "--nats", released)
		wantPipelinedPublishes(t, s, createServiceKeys(t, s), nil)
	})
	t.Run("an external callout", func(t *testing.T) {
		t.Parallel()
		s, _ := startExternal(t, "")
		wantPipelinedPublishes(t, s, map[string]string{"service": "_INBOX"}, nil)
	})
}

func wantPipelinedPublishes(t *testing.T, s *statuswire, inboxes map[string]string, trust *tls.Config) {
	t.Helper()
	s.run(t, "conversation", "create", "shop-1", "--owner", "alice")
	for key, inbox := range inboxes {
		for _, headers := range []bool{false, true} {
			client := newPipelinedClient(t, s, key, inbox)
			client.tls = trust
			client.headers = headers
			if err := client.publish("status.shop-1.progress", testkit.WaitLimit); err != nil {
				t.Errorf("key %s, headers %t: %v", key, headers, err)
			}
		}
	}
}
