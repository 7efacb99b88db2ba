//go:build e2e

package e2e

import (
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestFullWildcardMayReplaceTheCategory(t *testing.T) {
	t.Parallel()
	s, address := startNative(t, "")
	s.run(t, "conversation", "create", "c1", "--owner", "alice")
	s.run(t, "conversation", "create", "c2", "--owner", "bob")
	s.run(t, "key", "create", "all", "--role", "service")
	s.run(t, "key", "create", "tools", "--role", "service", "--category", "tool")
	link := s.share(t, "c1")
	quiet := nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {})
	builtIn := connectAs(t, s, "service", quiet)
	named, _ := connectNamed(t, s, "all")
	limited, _ := connectNamed(t, s, "tools")
	member := connectNative(t, address, "alice", s.run(t, "token", "--user", "alice"))
	holder, err := nats.Connect("ws://"+address, nats.UserInfo("c1", link.token), nats.Timeout(testkit.WaitLimit), quiet)
	testkit.Must(t, err)
	t.Cleanup(holder.Close)

	type filter struct{ subject, queue string }
	ofService := map[filter]bool{
		{"status.c1.>", ""}:             true,
		{"status.*.>", ""}:              true,
		{"status.*.>", "workers"}:       true,
		{"presence.>", ""}:              true,
		{"status.c1.>", "browsers.all"}: false,
		{"presence.node.*", ""}:         false,
		{"status.>", ""}:                false,
	}
	for name, c := range map[string]struct {
		nc      *nats.Conn
		allowed map[filter]bool
	}{
		"the built-in key": {builtIn, ofService},
		"a named key":      {named, ofService},
		"a key for tool":   {limited, map[filter]bool{{"status.c1.>", ""}: false, {"status.*.>", ""}: false}},
		"a link's holder":  {holder, map[filter]bool{{"status.c1.>", ""}: true, {"status.c1.>", "browsers.all"}: false, {"status.c2.>", ""}: false}},
		"a member": {member, map[filter]bool{
			{"status.c1.>", ""}:              true,
			{"status.c1.>", "browsers.mine"}: true,
			{"status.c1.>", "workers"}:       false,
			{"status.c2.>", ""}:              false,
			{"status.*.>", ""}:               false,
		}},
	} {
		for f, want := range c.allowed {
			before := c.nc.LastError()
			sub, err := c.nc.QueueSubscribeSync(f.subject, f.queue)
			testkit.Must(t, err)
			testkit.Must(t, c.nc.FlushTimeout(testkit.WaitLimit))
			allowed := c.nc.LastError() == before
			if allowed != want {
				t.Errorf("%s subscribes to %v: allowed is %v, want %v", name, f, allowed, want)
			}
			if allowed && f.subject != "presence.>" {
				s.run(t, "publish", "c1", "info", "hello")
				if _, err := sub.NextMsg(testkit.WaitLimit); err != nil {
					t.Errorf("%s receives nothing on %v: %v", name, f, err)
				}
			}
			testkit.Must(t, sub.Unsubscribe())
		}
	}
}

func TestDeniedConversationIsRefusedWithFullWildcard(t *testing.T) {
	t.Parallel()
	const conf = `accounts { STATUS { users: [ { user: bob, password: x, permissions: {
		subscribe: { allow: ["status.*.*"], deny: ["status.secret.*"] } } } ] } }`
	s := startStatuswire(t, "--nats", writeConfig(t, conf))
	nc, err := nats.Connect(s.NATS, nats.UserInfo("bob", "x"), nats.Timeout(testkit.WaitLimit),
		nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}))
	testkit.Must(t, err)
	t.Cleanup(nc.Close)
	for subject, want := range map[string]bool{"status.open.>": true, "status.secret.>": false} {
		if got := isAllowed(t, nc, "sub "+subject); got != want {
			t.Errorf("%s: allowed is %v, want %v", subject, got, want)
		}
	}
}
