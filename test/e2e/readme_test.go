//go:build readme

package e2e

import (
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// The README's nats.ws example receives a status and a streamed answer, and says why it has stopped.
func TestQuickStartProducesDocumentedOutput(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t, "--demo")
	printed := startREADMESubscriber(t, readREADME(t), strings.TrimPrefix(s.WS, "ws://"), s.run(t, "token", "--user", "alice"))
	testkit.Eventually(t, "the status reaches nats.ws", func() bool {
		s.run(t, "publish", "demo", "info", "Hello")
		return printed.Count("status.demo.info Hello") > 0
	})
	token, err := keys.ReadToken(keys.Dir(s.DataDir), "service")
	testkit.Must(t, err)
	service := httpPublisher{s, token, "demo"}
	service.mustRun(t, "PUT", "readme", `{}`)
	for _, text := range []string{"A whole ", "answer"} {
		service.wantPostCode(t, 200, `{"category":"engine","run":"readme","append":"answer","text":"`+text+`"}`)
	}
	testkit.Eventually(t, "the answer grows", func() bool { return printed.Count("status.demo.engine A whole answer") > 0 })
	s.run(t, "token", "revoke", "--user", "alice")
	testkit.Eventually(t, "the example prints the cause", func() bool { return printed.Count("disconnected: NatsError") > 0 })
}
