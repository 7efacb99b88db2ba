package gateway_test

import (
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/gateway"
)

// The gateway must reject subscriptions that fit its own line limit but would make nats-server
// close the fan-out's connection.
func TestOversizedSubscriptionDoesNotBreakFanout(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.members.set("c1", "alice", true)
	b := r.login("alice")
	long := strings.Repeat("x", gateway.DefaultOptions().MaxControlLineBytes-36)
	for subject, reason := range map[string]string{
		"status.c1." + long:        "this is no category",
		"status.c1.a." + long:      "this is no category",
		"status.c1.Engine":         "this is no category",
		"status.c1.>x":             "this is no category",
		"presence.c1." + long:      "only status, presence and inbox subjects",
		"status.c1.engine " + long: "the name of the queue group is too long: at most 128 bytes",
		"status.c1.* " + long:      "the name of the queue group is too long: at most 128 bytes",
	} {
		b.send("SUB "+subject+" 1", "PING")
		line := b.readLine()
		name, _, _ := strings.Cut(subject, " ")
		if !strings.HasPrefix(line, `-ERR 'Permissions Violation for Subscription to "`+name+`"`) || !strings.Contains(line, reason) {
			t.Errorf("SUB %.40s…: got %.120q, want %q", subject, line, reason)
		}
		b.expect("PONG")
	}
	other := r.login("alice/2")
	other.send("SUB status.c1.engine "+strings.Repeat("q", 128)+" 1", "PING")
	other.expect("PONG")
}
