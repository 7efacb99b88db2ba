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

var texts = kvcache.Values[string]{
	Key:    func(string) error { return nil },
	Decode: func(_ string, data []byte) (string, error) { return string(data), nil },
	Encode: func(text string) ([]byte, error) { return []byte(text), nil },
	Equal:  func(a, b string) bool { return a == b },
}

// start starts a server on which the part that makes the buckets may do everything: to stop
// what nobody may stop.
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

// silent are others who never say what they write.
func silent(kvcache.Written) kvcache.Written { return func(string, uint64) {} }

// open is one server's bucket of those that share one.
func open(t *testing.T, e *engine.Engine, others kvcache.Others) (*kvcache.Bucket[string], *nats.Conn) {
	t.Helper()
	nc := enginetest.Connect(t, e, natsconf.PartDirectory)
	b := kvcache.New(nc, "directory", texts, nil, kvcache.Options{Others: others})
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

// stopWatches has the server send nothing more to those that watch now, who do not notice.
func stopWatches(t *testing.T, e *engine.Engine) {
	t.Helper()
	admin := enginetest.Connect(t, e, natsconf.PartStateStreams) // of start
	var list struct{ Consumers []string }
	answer, err := admin.Request("$JS.API.CONSUMER.NAMES.KV_directory", nil, testkit.WaitLimit)
	if err == nil {
		err = json.Unmarshal(answer.Data, &list)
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

func TestWhatAnotherServerHasWrittenIsFoundBeforeItIsSeen(t *testing.T) {
	t.Parallel()
	e := start(t)
	here, _ := open(t, e, silent)
	put(t, here, "old", "one")
	stopWatches(t, e)
	there, _ := open(t, e, silent)
	put(t, there, "old", "two")
	put(t, there, "new", "one")

	if here.Get("new").State != kvcache.Absent || here.Get("old").Value != "one" {
		t.Fatal("the watch goes on")
	}
	for key, want := range map[string]string{"old": "two", "new": "one"} {
		if got, err := here.Look(t.Context(), key); err != nil || got.Value != want || here.Get(key).Value != want {
			t.Errorf("%s is %+v, %v", key, got, err)
		}
	}
	put(t, there, "new", "")
	if got, err := here.Look(t.Context(), "new"); err != nil || got.State != kvcache.Absent || got.Revision == 0 {
		t.Errorf("what is deleted is %+v, %v", got, err)
	}
	if got, err := here.Look(t.Context(), "never"); err != nil || got.State != kvcache.Absent || got.Revision != 0 {
		t.Errorf("what was never there is %+v, %v", got, err)
	}
}

func TestStrangersCannotKeepTheLeaderBusy(t *testing.T) {
	e := start(t)
	b, nc := open(t, e, silent)
	asked := nc.Stats().OutMsgs
	began := time.Now()
	var refused atomic.Int64
	var strangers sync.WaitGroup
	for who := range 16 {
		strangers.Go(func() {
			for i := range 500 {
				_, err := b.Look(t.Context(), fmt.Sprintf("no-such-%d-%d", who, i))
				if errors.Is(err, kvcache.ErrUnavailable) {
					refused.Add(1)
				} else if err != nil {
					t.Error(err)
				}
			}
		})
	}
	strangers.Wait()
	most := 1000*uint64(2+time.Since(began)/time.Second) + 100 // with what the watch says
	if got := nc.Stats().OutMsgs - asked; got > most {
		t.Errorf("the leader was asked %d times, %d times it was refused", got, refused.Load())
	}
}

func TestWhoStoodStillLoadsAnewBeforeItAnswers(t *testing.T) {
	t.Parallel()
	e := start(t)
	here, _ := open(t, e, silent)
	put(t, here, "access", "yes")
	stopWatches(t, e)
	there, _ := open(t, e, silent)
	put(t, there, "access", "no")
	if err := here.Current(t.Context()); err != nil || here.Get("access").Value != "yes" {
		t.Fatalf("before: %v, %+v", err, here.Get("access"))
	}
	here.StandStill()
	if err := here.Current(t.Context()); err != nil || here.Get("access").Value != "no" {
		t.Errorf("after: %v, %+v", err, here.Get("access"))
	}
}

func TestAReloadAnnouncesAChangeThatWasOnlyLookedUp(t *testing.T) {
	t.Parallel()
	e := start(t)
	here, _ := open(t, e, silent)
	stopWatches(t, e)
	announced := make(chan string, 16)
	here.OnChange(func(key string) { announced <- key })
	there, _ := open(t, e, silent)
	put(t, there, "looked-up", "no")
	put(t, there, "other", "no")
	if got, err := here.Look(t.Context(), "looked-up"); err != nil || got.Value != "no" {
		t.Fatalf("%+v, %v", got, err)
	}
	here.Doubt()
	select {
	case key := <-announced:
		if key != "looked-up" {
			t.Errorf("the first change that is announced is %q", key)
		}
	case <-time.After(time.Minute):
		t.Fatal("nothing was announced")
	}
}

func TestAChangeHoldsWhereTheWatchIsBroken(t *testing.T) {
	t.Parallel()
	e := start(t)
	var tell kvcache.Written
	here, _ := open(t, e, func(heard kvcache.Written) kvcache.Written {
		tell = heard
		return func(string, uint64) {}
	})
	put(t, here, "access", "yes")
	stopWatches(t, e)
	there, _ := open(t, e, func(kvcache.Written) kvcache.Written { return tell })
	put(t, there, "access", "no")
	for deadline := time.Now().Add(20 * time.Second); here.Get("access").Value != "no"; time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("the change is not seen")
		}
	}
}

// A member who had just been added on another server was not removed, and nobody was told.
func TestAChangeIsOfWhatAnotherServerHasJustWritten(t *testing.T) {
	t.Parallel()
	e := start(t)
	here, _ := open(t, e, silent)
	put(t, here, "members", "alice")
	stopWatches(t, e)
	there, _ := open(t, e, silent)

	without := func(member string) func(*kvcache.Entry[string]) (kvcache.Decision[string], error) {
		return func(e *kvcache.Entry[string]) (kvcache.Decision[string], error) {
			next := strings.ReplaceAll(e.Value, " "+member, "")
			return kvcache.Decision[string]{Write: next != e.Value, Next: next}, nil
		}
	}
	put(t, there, "members", "alice bob")
	_, err := here.Edit(t.Context(), "members", without("bob"))
	if got, lost := there.Look(t.Context(), "members"); err != nil || lost != nil || got.Value != "alice" {
		t.Errorf("%q are left, %v, %v", got.Value, err, lost)
	}
	put(t, there, "members", "alice bob carol")
	errs := here.EditMany(t.Context(), []string{"members"}, func(_ int, e *kvcache.Entry[string]) (kvcache.Decision[string], error) {
		return without("carol")(e)
	})
	if got, err := there.Look(t.Context(), "members"); errs[0] != nil || err != nil || got.Value != "alice bob" {
		t.Errorf("%q are left, %v, %v", got.Value, errs, err)
	}
}

func TestAWriteGoesOnWhereTheWatchIsBroken(t *testing.T) {
	t.Parallel()
	e := start(t)
	here, _ := open(t, e, silent)
	put(t, here, "members", "alice")
	stopWatches(t, e)
	there, _ := open(t, e, silent)
	put(t, there, "members", "alice bob")
	if put(t, here, "members", "alice bob carol"); here.Get("members").Value != "alice bob carol" {
		t.Errorf("it shows %q", here.Get("members").Value)
	}
}

func TestManyWhoAskForTheSameShareAnAnswer(t *testing.T) {
	t.Parallel()
	e := start(t)
	b, nc := open(t, e, silent)
	asked := nc.Stats().OutMsgs
	together := make(chan struct{})
	var asking sync.WaitGroup
	for range 300 {
		asking.Go(func() {
			<-together
			if _, err := b.Look(t.Context(), "no-such"); err != nil {
				t.Error(err)
			}
		})
	}
	close(together)
	asking.Wait()
	if got := nc.Stats().OutMsgs - asked; got > 150 { // they do not all come at the same moment
		t.Errorf("the leader was asked %d times", got)
	}
}
