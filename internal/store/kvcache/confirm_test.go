package kvcache_test

import (
	"context"
	"errors"
	"testing"

	"github.com/statuswire/statuswire/internal/store/kvcache"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestConfirmSeesDeletionMissedByWatch(t *testing.T) {
	t.Parallel()
	e := start(t)
	local, _ := open(t, e, silentPeers)
	put(t, local, "key", "one")
	testkit.Must(t, local.Confirm(t.Context()))
	pauseWatches(t, e)
	remote, _ := open(t, e, silentPeers)
	put(t, remote, "key", "")
	if err := local.Confirm(t.Context(), "key"); err != nil || local.Get("key").State != kvcache.Absent {
		t.Errorf("got %+v, %v", local.Get("key"), err)
	}
}

func TestConfirmOfAllKeysDoesNotNeedWatch(t *testing.T) {
	t.Parallel()
	n := startLaggingNode(t)
	put(t, n.remote, "key", "")
	put(t, n.remote, "new", "one")

	testkit.Must(t, n.Confirm(t.Context()))
	if n.Get("key").State != kvcache.Absent || n.Get("new").Value != "one" {
		t.Errorf("confirmed %+v and %+v", n.Get("key"), n.Get("new"))
	}
}

func TestConfirmWatchFailsUntilWatchCatchesUp(t *testing.T) {
	t.Parallel()
	n := startLaggingNode(t)
	testkit.Must(t, n.ConfirmWatch(t.Context()))
	put(t, n.remote, "key", "")

	testkit.Must(t, n.Confirm(t.Context()))
	if err := n.ConfirmWatch(t.Context()); !errors.Is(err, kvcache.ErrUnavailable) {
		t.Errorf("got %v from a paused watch", err)
	}
	n.MarkStale() // replaces the watch
	testkit.Eventually(t, "the watch is confirmed", func() bool { return n.ConfirmWatch(t.Context()) == nil })
}

func TestCatchUpFindsKeyThatWasWrittenAgain(t *testing.T) {
	t.Parallel()
	n := startLaggingNode(t)
	put(t, n.remote, "key", "two")
	put(t, n.remote, "other", "one")
	committed := n.remote.Get("other").Revision
	put(t, n.remote, "key", "three") // removes "two" from the bucket

	testkit.Must(t, n.FetchAll(t.Context(), committed))
	if got := n.Get("key"); got.Value != "three" {
		t.Errorf("got %+v", got)
	}
}

func TestRetriedWriteRechecksPermit(t *testing.T) {
	t.Parallel()
	e := start(t)
	local, _ := open(t, e, silentPeers)
	remote, _ := open(t, e, silentPeers)
	revoked, checks := errors.New("revoked"), 0
	ctx := kvcache.WithPermit(t.Context(), func(context.Context) error {
		checks++
		if checks > 1 {
			return revoked
		}
		put(t, remote, "key", "theirs") // the first attempt conflicts
		return nil
	})
	write := func(int, *kvcache.Entry[string]) (kvcache.Decision[string], error) {
		return kvcache.Decision[string]{Write: true, Next: "ours"}, nil
	}
	for i, err := range local.EditMany(ctx, []string{"key", "next"}, write) {
		if !errors.Is(err, revoked) {
			t.Errorf("write %d: %v", i, err)
		}
	}
	testkit.Must(t, local.Confirm(t.Context(), "key", "next"))
	if local.Get("key").Value != "theirs" || local.Get("next").State != kvcache.Absent {
		t.Error("a write was stored without its permit")
	}
}
