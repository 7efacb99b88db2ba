package kvcache_test

import (
	"context"
	"errors"
	"testing"

	"github.com/statuswire/statuswire/internal/platform/permit"
	"github.com/statuswire/statuswire/internal/store/kvcache"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestConfirmSeesADeletionThatTheWatchMissed(t *testing.T) {
	t.Parallel()
	e := start(t)
	here, _ := open(t, e, silent)
	put(t, here, "key", "one")
	testkit.Must(t, here.Confirm(t.Context()))
	stopWatches(t, e)
	there, _ := open(t, e, silent)
	put(t, there, "key", "")
	if err := here.Confirm(t.Context()); err == nil && here.Get("key").State != kvcache.Absent {
		t.Error("a stale view was confirmed")
	}
	if err := here.Confirm(t.Context(), "key"); err != nil || here.Get("key").State != kvcache.Absent {
		t.Errorf("got %+v, %v", here.Get("key"), err)
	}
}

func TestARetriedWriteNeedsItsPermitAgain(t *testing.T) {
	t.Parallel()
	e := start(t)
	here, _ := open(t, e, silent)
	there, _ := open(t, e, silent)
	revoked, checks := errors.New("revoked"), 0
	ctx := permit.With(t.Context(), func(context.Context) error {
		if checks++; checks > 1 {
			return revoked
		}
		put(t, there, "key", "theirs") // the first attempt conflicts
		return nil
	})
	write := func(int, *kvcache.Entry[string]) (kvcache.Decision[string], error) {
		return kvcache.Decision[string]{Write: true, Next: "ours"}, nil
	}
	for i, err := range here.EditMany(ctx, []string{"key", "next"}, write) {
		if !errors.Is(err, revoked) {
			t.Errorf("write %d: %v", i, err)
		}
	}
	testkit.Must(t, here.Confirm(t.Context(), "key", "next"))
	if here.Get("key").Value != "theirs" || here.Get("next").State != kvcache.Absent {
		t.Error("a write was stored without its permit")
	}
}
