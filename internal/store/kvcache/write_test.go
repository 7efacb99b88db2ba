package kvcache_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"testing"

	"github.com/statuswire/statuswire/internal/store/kvcache"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/logtest"
)

// openStandalone starts a bucket that has no other writers.
func openStandalone(t *testing.T, opts kvcache.Options) (*kvcache.Bucket[string], *logtest.Log) {
	t.Helper()
	log := &logtest.Log{}
	opts.Logger = slog.New(slog.NewTextHandler(log, nil))
	b := kvcache.New(enginetest.Connect(t, start(t), natsconf.ComponentDirectory), "directory", stringCodec, nil, opts)
	if err := b.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := b.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	})
	return b, log
}

// If this failed, each write would take seconds and trigger a reload.
func TestEditReturnsOnceWriteIsVisible(t *testing.T) {
	t.Parallel()
	b, log := openStandalone(t, kvcache.Options{})
	for i := range 50 {
		text := fmt.Sprint(i)
		put(t, b, "key", text)
		if got := b.Get("key").Value; got != text {
			t.Fatalf("wrote %s, got %s", text, got)
		}
	}
	put(t, b, "key", "")
	if e := b.Get("key"); e.State != kvcache.Absent {
		t.Errorf("after its deletion: %+v", e)
	}
	if n := log.Count("watch failed"); n > 0 {
		t.Errorf("the bucket was reloaded %d times", n)
	}
}

func TestEditManyReportsResultPerKey(t *testing.T) {
	t.Parallel()
	b, log := openStandalone(t, kvcache.Options{Window: 2})
	put(t, b, "kept", "old")
	refused := errors.New("no")
	keys := []string{"a", "b", "refused", "kept", "a", "c", "d"}
	errs := b.EditMany(t.Context(), keys, func(i int, e *kvcache.Entry[string]) (kvcache.Decision[string], error) {
		switch keys[i] {
		case "refused":
			return kvcache.Decision[string]{Write: true, Next: "never"}, refused
		case "kept":
			return kvcache.Decision[string]{Next: "never"}, nil
		}
		return kvcache.Decision[string]{Write: true, Next: e.Value + fmt.Sprint(i)}, nil
	})
	for i, err := range errs {
		if want := keys[i] == "refused"; (err != nil) != want || want && !errors.Is(err, refused) {
			t.Errorf("%s: %v", keys[i], err)
		}
	}
	for key, want := range map[string]string{"a": "04", "b": "1", "refused": "", "kept": "old", "c": "5", "d": "6"} {
		if got := b.Get(key).Value; got != want {
			t.Errorf("%s is %q, want %q", key, got, want)
		}
	}
	if n := log.Count("watch failed"); n > 0 {
		t.Errorf("the bucket was reloaded %d times", n)
	}
}

// A write must not fail just because other nodes keep winning the compare-and-swap.
func TestEditRetriesThroughRepeatedConflicts(t *testing.T) {
	t.Parallel()
	e := start(t)
	local, _ := open(t, e, silentPeers)
	remote, _ := open(t, e, silentPeers)
	conflicts := 0
	got, err := local.Edit(t.Context(), "key", func(found *kvcache.Entry[string]) (kvcache.Decision[string], error) {
		if conflicts < 20 {
			conflicts++
			put(t, remote, "key", fmt.Sprint(conflicts))
		}
		return kvcache.Decision[string]{Write: true, Next: found.Value + " and mine"}, nil
	})
	if err != nil || got != "20 and mine" {
		t.Errorf("got %q, %v", got, err)
	}
}
