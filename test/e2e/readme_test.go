//go:build readme

package e2e

import (
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// The README's nats.ws example receives a status, and says why it has stopped.
func TestQuickStartProducesDocumentedOutput(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t, "--demo")
	printed := startREADMESubscriber(t, readREADME(t), strings.TrimPrefix(s.WS, "ws://"), s.run(t, "token", "--user", "alice"))
	testkit.Eventually(t, "the status reaches nats.ws", func() bool {
		s.run(t, "publish", "demo", "info", "Hello")
		return printed.Count("status.demo.info Hello") > 0
	})
	s.run(t, "token", "revoke", "--user", "alice")
	testkit.Eventually(t, "the example prints the cause", func() bool { return printed.Count("disconnected: NatsError") > 0 })
}
