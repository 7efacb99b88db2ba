package kvcache_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/statuswire/statuswire/internal/store/kvcache"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// A load is invalid if the node stalls or disconnects during it. That can happen to several
// loads in a row, and each must trigger another, because no later event may do so.
func TestEveryInvalidatedLoadIsRetried(t *testing.T) {
	t.Parallel()
	const invalidated = 3
	e := start(t)
	remote, _ := open(t, e, silentPeers)
	put(t, remote, "key", "one")

	var b *kvcache.Bucket[string]
	var loads atomic.Int64
	values := stringCodec
	values.Decode = func(key string, data []byte) (string, error) { // called once per load
		if loads.Add(1) <= invalidated {
			b.MarkStale()
		}
		return stringCodec.Decode(key, data)
	}
	b = kvcache.New(enginetest.Connect(t, e, natsconf.ComponentDirectory), "directory", values, nil, kvcache.Options{Peers: silentPeers})
	if err := b.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := b.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	}()
	err := b.Current(t.Context())
	for tries := 0; err != nil && tries < 5; tries++ { // each call times out after a few seconds
		err = b.Current(t.Context())
	}
	if err != nil || loads.Load() <= invalidated {
		t.Errorf("after %d loads: %v", loads.Load(), err)
	}
}

// The watch skips an entry that is replaced before it is read, and has the new one only later.
func TestEntryThatIsReplacedDuringReloadStaysVisible(t *testing.T) {
	t.Parallel()
	e := start(t)
	remote, _ := open(t, e, nil)
	keys := make([]string, 3000) // more than the watch reads ahead
	for i := range keys {
		keys[i] = fmt.Sprint("key", i)
	}
	put(t, remote, "first", "old")
	testkit.Must(t, errors.Join(remote.EditMany(t.Context(), keys, func(int, *kvcache.Entry[string]) (kvcache.Decision[string], error) {
		return kvcache.Decision[string]{Write: true, Next: "old"}, nil
	})...))
	put(t, remote, "last", "old")

	var isReloading atomic.Bool
	values := stringCodec
	values.Decode = func(key string, data []byte) (string, error) {
		if key == "first" && isReloading.Load() {
			put(t, remote, "another", "new")
			put(t, remote, "last", "new")
		}
		return stringCodec.Decode(key, data)
	}
	b := kvcache.New(enginetest.Connect(t, e, natsconf.ComponentDirectory), "directory", values, nil, kvcache.Options{})
	testkit.Must(t, b.Start(t.Context()))
	defer func() { testkit.Must(t, b.Stop(context.Background())) }()
	isReloading.Store(true)
	testkit.Must(t, b.ReloadAround(t.Context(), func() {
		testkit.Eventually(t, "the other watch is done", func() bool { return b.Get("last").Value == "new" })
	}))
	if got := b.Get("last"); got.State != kvcache.Live {
		t.Errorf("the entry is %+v", got)
	}
}
