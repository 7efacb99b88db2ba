package kvcache_test

import (
	"context"
	"errors"
	"testing"

	"github.com/statuswire/statuswire/internal/platform/permit"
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
	if err := local.Confirm(t.Context()); err == nil && local.Get("key").State != kvcache.Absent {
		t.Error("a stale view was confirmed")
	}
	if err := local.Confirm(t.Context(), "key"); err != nil || local.Get("key").State != kvcache.Absent {
		t.Errorf("got %+v, %v", local.Get("key"), err)
	}
}

func TestRetriedWriteRechecksPermit(t *testing.T) {
	t.Parallel()
	e := start(t)
	local, _ := open(t, e, silentPeers)
	remote, _ := open(t, e, silentPeers)
	revoked, checks := errors.New("revoked"), 0
	ctx := permit.With(t.Context(), func(context.Context) error {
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
