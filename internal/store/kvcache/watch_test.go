package kvcache_test

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/statuswire/statuswire/internal/store/kvcache"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
)

// A load that was under way when the server stood still, or lost its connection, does not
// count. That may happen to several in a row, and then no other reason need ever come.
func TestEveryInvalidatedLoadIsRetried(t *testing.T) {
	t.Parallel()
	const invalidated = 3
	e := start(t)
	remote, _ := open(t, e, silentPeers)
	put(t, remote, "key", "one")

	var b *kvcache.Bucket[string]
	var loads atomic.Int64
	values := stringCodec
	values.Decode = func(key string, data []byte) (string, error) { // once in each load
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
	for tries := 0; err != nil && tries < 5; tries++ { // each gives up after seconds
		err = b.Current(t.Context())
	}
	if err != nil || loads.Load() <= invalidated {
		t.Errorf("after %d loads: %v", loads.Load(), err)
	}
}
