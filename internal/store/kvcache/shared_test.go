package kvcache_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/kvcache"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

var stringCodec = kvcache.Codec[string]{
	ValidateKey: func(string) error { return nil },
	Decode:      func(_ string, data []byte) (string, error) { return string(data), nil },
	Encode:      func(text string) ([]byte, error) { return []byte(text), nil },
	Equal:       func(a, b string) bool { return a == b },
}

// start starts a server on which the state_streams component may publish anything, so that
// tests can pause consumers.
func start(t *testing.T) *engine.Engine {
	t.Helper()
	opts := enginetest.Options(t)
	head, tail, found := strings.Cut(string(statuswire.DefaultNATSConfig()), "{ nkey: $STATE_STREAMS_KEY, permissions: {\n")
	_, tail, ends := strings.Cut(tail, "\n          subscribe:")
	if !found || !ends {
		t.Fatal("nats.conf has no user $STATE_STREAMS_KEY")
	}
	opts.Config = []byte(head + "{ nkey: $STATE_STREAMS_KEY, permissions: { publish: { allow: [\">\"] }\n          subscribe:" + tail)
	return enginetest.Start(t, opts)
}

// silentPeers is a PeerNotifier that never announces writes.
func silentPeers(kvcache.WriteFunc) kvcache.WriteFunc { return func(string, uint64) {} }

// open starts one node's mirror of the shared bucket.
func open(t *testing.T, e *engine.Engine, others kvcache.PeerNotifier) (*kvcache.Bucket[string], *nats.Conn) {
	t.Helper()
	nc := enginetest.Connect(t, e, natsconf.ComponentDirectory)
	b := kvcache.New(nc, "directory", stringCodec, nil, kvcache.Options{Peers: others})
	if err := b.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := b.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	})
	return b, nc
}

func put(t *testing.T, b *kvcache.Bucket[string], key, text string) {
	t.Helper()
	_, err := b.Edit(t.Context(), key, func(*kvcache.Entry[string]) (kvcache.Decision[string], error) {
		return kvcache.Decision[string]{Write: true, Delete: text == "", Next: text}, nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// pauseWatches pauses the existing watches' consumers, which the watches do not notice.
func pauseWatches(t *testing.T, e *engine.Engine) {
	t.Helper()
	admin := enginetest.Connect(t, e, natsconf.ComponentStateStreams) // unrestricted; see start
	var list struct{ Consumers []string }
	reply, err := admin.Request("$JS.API.CONSUMER.NAMES.KV_directory", nil, testkit.WaitLimit)
	if err == nil {
		err = json.Unmarshal(reply.Data, &list)
	}
	if err != nil || len(list.Consumers) == 0 {
		t.Fatalf("consumers %v, %v", list.Consumers, err)
	}
	until := fmt.Appendf(nil, `{"pause_until":%q}`, time.Now().Add(time.Hour).Format(time.RFC3339))
	for _, name := range list.Consumers {
		if _, err := admin.Request("$JS.API.CONSUMER.PAUSE.KV_directory."+name, until, testkit.WaitLimit); err != nil {
			t.Fatal(err)
		}
	}
}

func TestLookupFindsRemoteWritesAheadOfWatch(t *testing.T) {
	t.Parallel()
	e := start(t)
	local, _ := open(t, e, silentPeers)
	put(t, local, "old", "one")
	pauseWatches(t, e)
	remote, _ := open(t, e, silentPeers)
	put(t, remote, "old", "two")
	put(t, remote, "new", "one")

	if local.Get("new").State != kvcache.Absent || local.Get("old").Value != "one" {
		t.Fatal("the watch was not paused")
	}
	for key, want := range map[string]string{"old": "two", "new": "one"} {
		if got, err := local.Lookup(t.Context(), key); err != nil || got.Value != want || local.Get(key).Value != want {
			t.Errorf("%s is %+v, %v", key, got, err)
		}
	}
	put(t, remote, "new", "")
	if got, err := local.Lookup(t.Context(), "new"); err != nil || got.State != kvcache.Absent || got.Revision == 0 {
		t.Errorf("deleted key: %+v, %v", got, err)
	}
	if got, err := local.Lookup(t.Context(), "never"); err != nil || got.State != kvcache.Absent || got.Revision != 0 {
		t.Errorf("unknown key: %+v, %v", got, err)
	}
}

func TestUnknownKeyLookupsAreRateLimited(t *testing.T) {
	e := start(t)
	b, nc := open(t, e, silentPeers)
	sentBefore := nc.Stats().OutMsgs
	startedAt := time.Now()
	var refused atomic.Int64
	var wg sync.WaitGroup
	for client := range 16 {
		wg.Go(func() {
			for i := range 500 {
				_, err := b.Lookup(t.Context(), fmt.Sprintf("no-such-%d-%d", client, i))
				if errors.Is(err, kvcache.ErrUnavailable) {
					refused.Add(1)
				} else if err != nil {
					t.Error(err)
				}
			}
		})
	}
	wg.Wait()
	maxRequests := 1000*uint64(2+time.Since(startedAt)/time.Second) + 100 // allows for the watch's own messages
	if got := nc.Stats().OutMsgs - sentBefore; got > maxRequests {
		t.Errorf("sent %d requests to the leader, with %d lookups rejected", got, refused.Load())
	}
}

func TestBucketReloadsAfterStall(t *testing.T) {
	t.Parallel()
	e := start(t)
	local, _ := open(t, e, silentPeers)
	put(t, local, "access", "yes")
	pauseWatches(t, e)
	remote, _ := open(t, e, silentPeers)
	put(t, remote, "access", "no")
	if err := local.Current(t.Context()); err != nil || local.Get("access").Value != "yes" {
		t.Fatalf("before: %v, %+v", err, local.Get("access"))
	}
	local.SimulateStall()
	if err := local.Current(t.Context()); err != nil || local.Get("access").Value != "no" {
		t.Errorf("after: %v, %+v", err, local.Get("access"))
	}
}

func TestReloadAnnouncesChangeSeenOnlyByLookup(t *testing.T) {
	t.Parallel()
	e := start(t)
	local, _ := open(t, e, silentPeers)
	pauseWatches(t, e)
	announced := make(chan string, 16)
	local.OnChange(func(key string) { announced <- key })
	remote, _ := open(t, e, silentPeers)
	put(t, remote, "looked-up", "no")
	put(t, remote, "other", "no")
	if got, err := local.Lookup(t.Context(), "looked-up"); err != nil || got.Value != "no" {
		t.Fatalf("%+v, %v", got, err)
	}
	local.MarkStale()
	select {
	case key := <-announced:
		if key != "looked-up" {
			t.Errorf("got first announced key %q", key)
		}
	case <-time.After(time.Minute):
		t.Fatal("nothing was announced")
	}
}

func TestAnnouncedWriteAppliesDespiteBrokenWatch(t *testing.T) {
	t.Parallel()
	e := start(t)
	var announce kvcache.WriteFunc
	local, _ := open(t, e, func(onPeerWrite kvcache.WriteFunc) kvcache.WriteFunc {
		announce = onPeerWrite
		return func(string, uint64) {}
	})
	put(t, local, "access", "yes")
	pauseWatches(t, e)
	remote, _ := open(t, e, func(kvcache.WriteFunc) kvcache.WriteFunc { return announce })
	put(t, remote, "access", "no")
	for deadline := time.Now().Add(20 * time.Second); local.Get("access").Value != "no"; time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("the change was not applied")
		}
	}
}

// Removing a member who was just added on another node must not silently do nothing.
func TestEditSeesRecentRemoteWrite(t *testing.T) {
	t.Parallel()
	e := start(t)
	local, _ := open(t, e, silentPeers)
	put(t, local, "members", "alice")
	pauseWatches(t, e)
	remote, _ := open(t, e, silentPeers)

	removeMember := func(member string) func(*kvcache.Entry[string]) (kvcache.Decision[string], error) {
		return func(e *kvcache.Entry[string]) (kvcache.Decision[string], error) {
			next := strings.ReplaceAll(e.Value, " "+member, "")
			return kvcache.Decision[string]{Write: next != e.Value, Next: next}, nil
		}
	}
	put(t, remote, "members", "alice bob")
	_, err := local.Edit(t.Context(), "members", removeMember("bob"))
	if got, lookupErr := remote.Lookup(t.Context(), "members"); err != nil || lookupErr != nil || got.Value != "alice" {
		t.Errorf("got members %q, %v, %v", got.Value, err, lookupErr)
	}
	put(t, remote, "members", "alice bob carol")
	errs := local.EditMany(t.Context(), []string{"members"}, func(_ int, e *kvcache.Entry[string]) (kvcache.Decision[string], error) {
		return removeMember("carol")(e)
	})
	if got, err := remote.Lookup(t.Context(), "members"); errs[0] != nil || err != nil || got.Value != "alice bob" {
		t.Errorf("got members %q, %v, %v", got.Value, errs, err)
	}
}

func TestWriteSucceedsDespiteBrokenWatch(t *testing.T) {
	t.Parallel()
	e := start(t)
	local, _ := open(t, e, silentPeers)
	put(t, local, "members", "alice")
	pauseWatches(t, e)
	remote, _ := open(t, e, silentPeers)
	put(t, remote, "members", "alice bob")
	put(t, local, "members", "alice bob carol")
	if local.Get("members").Value != "alice bob carol" {
		t.Errorf("it shows %q", local.Get("members").Value)
	}
}

func TestConcurrentLookupsOfSameKeyAreCoalesced(t *testing.T) {
	t.Parallel()
	e := start(t)
	b, nc := open(t, e, silentPeers)
	sentBefore := nc.Stats().OutMsgs
	release := make(chan struct{})
	var wg sync.WaitGroup
	for range 300 {
		wg.Go(func() {
			<-release
			if _, err := b.Lookup(t.Context(), "no-such"); err != nil {
				t.Error(err)
			}
		})
	}
	close(release)
	wg.Wait()
	if got := nc.Stats().OutMsgs - sentBefore; got > 150 { // the lookups do not all start at the same moment
		t.Errorf("sent %d requests to the leader", got)
	}
}
