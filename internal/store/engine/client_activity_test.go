package engine_test

import (
	"errors"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestClientActivityIsCountedAndMuted(t *testing.T) {
	t.Parallel()
	e := enginetest.Start(t, enginetest.Options(t))
	nc := enginetest.Connect(t, e, natsconf.ComponentBroadcaster)
	id, err := nc.GetClientID()
	testkit.Must(t, err)
	a := e.ActivityOf(nc.ConnectedServerId(), id)
	if a == nil || !a.Open() || a.ClosedByClient() {
		t.Fatalf("an open connection has the activity %+v", a)
	}
	testkit.Must(t, errors.Join(nc.Publish("_INBOX.x", nil), nc.FlushTimeout(testkit.WaitLimit), nc.LastError()))
	testkit.Eventually(t, "the message is counted", func() bool { return a.Published() == 1 })
	a.Mute()
	testkit.Must(t, errors.Join(nc.Publish("_INBOX.x", nil), nc.FlushTimeout(testkit.WaitLimit)))
	if err := nc.LastError(); !errors.Is(err, nats.ErrPermissionViolation) {
		t.Errorf("a muted client got %v", err)
	}
	nc.Close()
	testkit.Eventually(t, "the close is seen", func() bool { return !a.Open() && a.ClosedByClient() })
}
