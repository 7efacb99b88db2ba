package kvcache_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/kvcache"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// laggingNode is a node that has "key" at revision 1, and whose watch shows nothing more.
type laggingNode struct {
	*kvcache.Bucket[string]
	server *engine.Engine
	nc     *nats.Conn
	remote *kvcache.Bucket[string] // another node
}

func startLaggingNode(t *testing.T) laggingNode {
	t.Helper()
	n := laggingNode{server: start(t)}
	n.Bucket, n.nc = open(t, n.server, silentPeers)
	put(t, n.Bucket, "key", "one")
	pauseWatches(t, n.server)
	n.remote, _ = open(t, n.server, silentPeers)
	return n
}

// startReplacedLeader connects to a server that has missed every write after revision 1.
func startReplacedLeader(t *testing.T) *nats.Conn {
	t.Helper()
	b, nc := open(t, start(t), silentPeers)
	put(t, b, "key", "one")
	return nc
}

func TestReplacedLeaderCannotConfirmDeletedKey(t *testing.T) {
	t.Parallel()
	replaced := startReplacedLeader(t)
	n := startLaggingNode(t)
	put(t, n.remote, "key", "")
	put(t, n.remote, "other", "one")

	n.ReadLeaderFrom(replaced)
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if err := n.Confirm(ctx, "key"); !errors.Is(err, kvcache.ErrUnavailable) && n.Get("key").State != kvcache.Absent {
		t.Errorf("confirmed %+v, with the error %v", n.Get("key"), err)
	}

	n.ReadLeaderFrom(n.nc)
	testkit.Must(t, n.Confirm(t.Context(), "key"))
	if got := n.Get("key"); got.State != kvcache.Absent {
		t.Errorf("got %+v from the new leader", got)
	}
}

func TestReplacedLeaderCannotShortenLoad(t *testing.T) {
	t.Parallel()
	replaced := startReplacedLeader(t)
	n := startLaggingNode(t)
	put(t, n.remote, "other", "one")
	put(t, n.remote, "key", "two")
	put(t, n.remote, "key", "")
	n.ReadLeaderFrom(replaced)
	if got, err := n.RevisionToLoad(t.Context()); err != nil || got != 4 {
		t.Errorf("a load ends at revision %d, want 4; error %v", got, err)
	}
}

func TestPurgedLastEntryIsNotAwaited(t *testing.T) {
	t.Parallel()
	for filter, want := range map[string]uint64{"$KV.directory.last": 2, "$KV.directory.>": 0} {
		n := startLaggingNode(t)
		put(t, n.remote, "key", "two")
		put(t, n.remote, "last", "one")
		admin := enginetest.Connect(t, n.server, natsconf.ComponentStateStreams)
		_, err := admin.Request("$JS.API.STREAM.PURGE.KV_directory", []byte(`{"filter":"`+filter+`"}`), testkit.WaitLimit)
		testkit.Must(t, err)

		testkit.Must(t, n.Confirm(t.Context(), "key"))
		if got, err := n.RevisionToLoad(t.Context()); err != nil || got != want {
			t.Errorf("%s: a load ends at revision %d, want %d; error %v", filter, got, want, err)
		}
	}
}

func TestReloadKeepsDeletionThatWasConfirmedMeanwhile(t *testing.T) {
	t.Parallel()
	n := startLaggingNode(t)
	testkit.Must(t, n.ReloadAround(t.Context(), func() {
		put(t, n.remote, "key", "")
		testkit.Must(t, n.Confirm(t.Context(), "key"))
	}))
	if got := n.Get("key"); got.State != kvcache.Absent {
		t.Errorf("the reload brought back %+v", got)
	}
}
