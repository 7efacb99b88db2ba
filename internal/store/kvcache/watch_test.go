package kvcache_test

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/statuswire/statuswire/internal/store/kvcache"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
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
