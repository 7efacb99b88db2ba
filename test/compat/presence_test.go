//go:build compat

package compat

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"

	"github.com/statuswire/statuswire/internal/delivery/presence"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// The two nodes here are joined by a relay that loses every diff, so only snapshots can carry a
// change.
func TestPresenceRepairsLostDiffsBesideRelease(t *testing.T) {
	t.Parallel()
	old, oldSide := startWithPresenceUser(t)
	old.cli(t, "conversation", "create", "c1", "--owner", "alice")
	e := enginetest.Start(t, enginetest.Options(t))
	newSide := enginetest.Connect(t, e, natsconf.ComponentPresence, nats.NoEcho())
	for from, to := range map[*nats.Conn]*nats.Conn{oldSide: newSide, newSide: oldSide} {
		_, err := from.Subscribe("presence.node.*", func(m *nats.Msg) {
			if m.Subject == "presence.node.snapshot" || m.Header.Get("Presence-Resync") != "" {
				_ = to.PublishMsg(m)
			}
		})
		testkit.Must(t, err)
		testkit.Must(t, from.FlushTimeout(testkit.WaitLimit))
	}
	current, err := presence.New(enginetest.Connect(t, e, natsconf.ComponentPresence), presence.Options{Node: "current"})
	testkit.Must(t, err)
	testkit.Must(t, current.Start(t.Context()))
	defer current.Stop(context.Background())
	testkit.Eventually(t, "the nodes to meet", func() bool { s := current.Stats(); return s.Ready && s.Nodes == 2 })

	nc, _ := old.subscribe(t, old.token(t, "alice"), "status.c1.engine")
	testkit.Eventually(t, "the current node to list alice", func() bool { return len(current.List("c1")) == 1 })
	current.Join("c1", "bob", 1)
	testkit.Eventually(t, "the release to list bob", func() bool {
		time.Sleep(200 * time.Millisecond) // stay below the request limits
		m, err := nc.Request("edge.c1.presence", nil, testkit.WaitLimit)
		testkit.Must(t, err)
		return strings.Contains(string(m.Data), "bob")
	})
	if n := current.Stats().Invalid; n > 0 {
		t.Errorf("%d invalid messages", n)
	}
}

// startWithPresenceUser starts the latest release, and connects as an added user who may take part in the
// node protocol of presence.
func startWithPresenceUser(t *testing.T) (*node, *nats.Conn) {
	key, err := nkeys.CreateUser()
	testkit.Must(t, err)
	public, err := key.PublicKey()
	testkit.Must(t, err)
	const user, exempt = "{ nkey: $PRESENCE_KEY,", "auth_users: ["
	conf := strings.NewReplacer(
		user, "{ nkey: "+public+`, permissions: { publish: "presence.node.*", subscribe: "presence.node.*" } }`+"\n"+user,
		exempt, exempt+public+",",
	).Replace(latest.file(t, "nats.conf"))
	n := newNode(t).start(t, latest.Binary(t), "--nats", tempFile(t, "nats.conf", conf))
	nc, err := nats.Connect(n.natsAddr, nats.Nkey(public, key.Sign), nats.NoEcho(), nats.NoReconnect(), nats.Timeout(testkit.WaitLimit))
	testkit.Must(t, err)
	t.Cleanup(nc.Close)
	return n, nc
}
