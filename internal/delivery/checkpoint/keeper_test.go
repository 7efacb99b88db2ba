package checkpoint_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/delivery/checkpoint"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// server is a real server with the stream MARKS.
type server struct {
	t      testing.TB
	engine *engine.Engine
	dir    string
	keys   *keys.Set
}

func newServer(t testing.TB) *server {
	t.Helper()
	s := &server{t: t, dir: t.TempDir()}
	var err error
	if s.keys, err = keys.Load(s.dir); err != nil {
		t.Fatal(err)
	}
	s.start()
	t.Cleanup(s.stop)
	return s
}

func (s *server) start() {
	s.t.Helper()
	e, err := engine.New(engine.Options{StoreDir: s.dir, Listen: "127.0.0.1:0", Keys: s.keys})
	if err != nil {
		s.t.Fatal(err)
	}
	if err := e.Start(context.Background()); err != nil {
		s.t.Fatal(err)
	}
	s.engine = e
}

func (s *server) stop() { _ = s.engine.Stop(context.Background()) }

func (s *server) connect() *nats.Conn {
	s.t.Helper()
	nc, err := s.engine.Connect(natsconf.ComponentCheckpoints)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(nc.Close)
	return nc
}

// startNode starts a store and its keeper, as one Statuswire process would.
func (s *server) startNode(opts checkpoint.Options) (*checkpoint.Store, *checkpoint.Keeper) {
	s.t.Helper()
	return s.startNamedNode("n1", opts)
}

func (s *server) startNamedNode(node string, opts checkpoint.Options) (*checkpoint.Store, *checkpoint.Keeper) {
	s.t.Helper()
	if opts.MaintainEvery == 0 {
		opts.MaintainEvery = time.Hour // a periodic rewrite would hide a missed write
	}
	if opts.WriteEvery == 0 {
		opts.WriteEvery = time.Hour // write only on Stop
	}
	store := newStore(s.t, opts)
	k, err := checkpoint.NewKeeper(s.connect(), engine.StreamCheckpoints, node, store, noDetours)
	if err != nil {
		s.t.Fatal(err)
	}
	if err := k.Start(s.t.Context()); err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _ = k.Stop(context.Background()) })
	return store, k
}

func stop(t testing.TB, k *checkpoint.Keeper) {
	t.Helper()
	if err := k.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
}

func TestCheckpointsSurviveRestart(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	store, k := s.startNode(checkpoint.Options{})
	h := mustOpen(t, store, key("alice", "1"))
	h.Set(map[string]checkpoint.Checkpoint{
		engineSubject(1): {Place: streampos.Position{After: 9}, Subscriptions: 2},
		"status.c1.*":    {Place: streampos.Position{Epoch: "d9fdx0sj3k3z", After: 3, Seen: map[string]uint64{"status.c1.tool": 8, "status.c1.engine": 9}}, Subscriptions: 1},
		"status.c2.>":    {Place: streampos.Position{After: 4}, Subscriptions: 1},
	})
	h.Close()
	for range 2 { // two tabs with the same name
		duplicate := mustOpen(t, store, key("the user = \"ä\"", "2"))
		setSequence(duplicate, engineSubject(1), 5)
		duplicate.Heard()
		defer duplicate.Close()
	}
	stop(t, k)
	stop(t, k)
	s.stop()
	s.start()

	store, k = s.startNode(checkpoint.Options{})
	if got := k.Stats().Restored; got != 2 {
		t.Fatalf("%d keys restored", got)
	}
	next := mustOpen(t, store, key("alice", "1"))
	wantResumesFrom(t, next, engineSubject(1), 9, 9, 0)
	wantResumesFrom(t, next, "status.c2.>", 4)
	p, ok := next.Take("status.c1.*")
	if !ok || p.Place.Epoch != "d9fdx0sj3k3z" || p.Place.After != 3 || len(p.Place.Seen) != 2 || p.Place.Seen["status.c1.tool"] != 8 || p.Place.Seen["status.c1.engine"] != 9 {
		t.Fatalf("wildcard subscription resumes from %v (%v)", p, ok)
	}
	for range 2 {
		duplicate := mustOpen(t, store, key("the user = \"ä\"", "2"))
		wantResumesFrom(t, duplicate, engineSubject(1), 5)
		setSequence(duplicate, engineSubject(1), 50)
	}
}

func TestCrashLosesOnlyUnwrittenCheckpoints(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	store, k := s.startNode(checkpoint.Options{WriteEvery: 10 * time.Millisecond})
	write := func(what string, change func()) {
		t.Helper()
		before := k.Stats().Written // the write can be over by the time change returns
		change()
		testkit.Eventually(t, what+" is written", func() bool { return k.Stats().Written > before })
	}
	a, b := mustOpen(t, store, key("alice", "1")), mustOpen(t, store, key("alice", "2"))
	write("a checkpoint", func() { setSequence(a, engineSubject(1), 5) })
	write("another one", func() { setSequence(b, engineSubject(1), 6) })
	write("its second subject", func() { setSequence(b, engineSubject(2), 6) })
	write("the first one again", func() { setSequence(a, engineSubject(1), 7) })
	write("a deleted subject", func() { b.Set(map[string]checkpoint.Checkpoint{engineSubject(1): {}}) })
	c := mustOpen(t, store, key("alice", "3"))
	write("a third", func() { setSequence(c, engineSubject(1), 5) })
	write("an empty record", func() {
		c.Set(map[string]checkpoint.Checkpoint{engineSubject(1): {}})
		c.Close()
	})
	testkit.Eventually(t, "the key is dropped", func() bool { return store.Stats().Keys == 2 })

	// Start the next process without stopping this one, as after a crash.
	next, _ := s.startNode(checkpoint.Options{})
	if st := next.Stats(); st.Keys != 2 || st.Away != 2 {
		t.Fatalf("%+v", st)
	}
	wantResumesFrom(t, mustOpen(t, next, key("alice", "1")), engineSubject(1), 7)
	h := mustOpen(t, next, key("alice", "2"))
	wantResumesFrom(t, h, engineSubject(1), 0)
	wantResumesFrom(t, h, engineSubject(2), 6)
}

func TestFailedWriteIsRetried(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	store, k := s.startNode(checkpoint.Options{WriteEvery: 10 * time.Millisecond})
	stream := streamOf(t, s)
	rejectWrites(t, s, true)
	h := mustOpen(t, store, key("alice", "1"))
	setSequence(h, engineSubject(1), 5)
	testkit.Eventually(t, "a failure", func() bool { return k.Stats().Failures > 1 })
	if got := k.Stats().Written; got != 0 {
		t.Fatalf("%d written", got)
	}
	rejectWrites(t, s, false)
	testkit.Eventually(t, "the checkpoint is written", func() bool { return k.Stats().Written == 1 })
	info, err := stream.Info(t.Context())
	if err != nil || info.State.Msgs != 1 {
		t.Fatalf("%+v %v", info, err)
	}
}

func TestWriteSplitsRecordsIntoBoundedMessages(t *testing.T) {
	s := newServer(t)
	store, k := s.startNode(checkpoint.Options{})
	const sockets, subjects = 2000, 10
	for i := range sockets {
		h := mustOpen(t, store, key(fmt.Sprintf("0190f3c1-6a7e-7c1b-8f4d-%012d", i), fmt.Sprint(i)))
		checkpoints := map[string]checkpoint.Checkpoint{}
		for c := range subjects {
			checkpoints[fmt.Sprintf("status.7d1f0c52-9b1e-4f0e-a9a5-%012d.%s", i, categories[c])] =
				checkpoint.Checkpoint{Place: streampos.Position{After: uint64(12_000_000 + i*subjects + c)}, Subscriptions: 1}
		}
		h.Set(checkpoints)
	}
	start := time.Now()
	stop(t, k)
	st := k.Stats()
	stream := streamOf(t, s)
	info := stream.CachedInfo()
	t.Logf("%d connections of %d subjects: %d messages, %d bytes, %v", sockets, subjects, info.State.Msgs, st.Bytes, time.Since(start))
	if minMsgs := st.Bytes/(256<<10) + 1; info.State.Msgs < minMsgs || info.State.Msgs > minMsgs+10 || st.Written != sockets {
		t.Fatalf("%d messages for %d bytes, %d records", info.State.Msgs, st.Bytes, st.Written)
	}
	if st.Bytes/sockets > 512 {
		t.Errorf("%d bytes per connection, want at most 512", st.Bytes/sockets)
	}
	start = time.Now()
	_, k = s.startNode(checkpoint.Options{})
	t.Logf("loaded in %v; in memory %+v", time.Since(start), store.Stats())
	if got := k.Stats().Restored; got != sockets {
		t.Fatalf("%d restored", got)
	}
}

var categories = []string{"engine", "tool", "workflow", "progress", "error", "info", "custom_a", "custom_b", "custom_c", "custom_d"}

// adminJetStream returns a JetStream client that may manage the stream.
func adminJetStream(t testing.TB, s *server) jetstream.JetStream {
	t.Helper()
	nc, err := s.engine.Connect(natsconf.ComponentStateStreams)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nc.Close)
	js, err := jetstream.New(nc, jetstream.WithDefaultTimeout(testkit.WaitLimit))
	if err != nil {
		t.Fatal(err)
	}
	return js
}

func streamOf(t testing.TB, s *server) jetstream.Stream {
	t.Helper()
	stream, err := adminJetStream(t, s).Stream(t.Context(), engine.StreamCheckpoints)
	if err != nil {
		t.Fatal(err)
	}
	return stream
}

// rejectWrites makes the stream reject all writes, or accept them again.
func rejectWrites(t testing.TB, s *server, reject bool) {
	t.Helper()
	c := streamOf(t, s).CachedInfo().Config
	c.MaxMsgSize = -1
	if reject {
		c.MaxMsgSize = 1
	}
	if _, err := adminJetStream(t, s).UpdateStream(t.Context(), c); err != nil {
		t.Fatal(err)
	}
}

// A crash right after a subscription has started must not cause a gap.
func TestFirstCheckpointOfSubjectIsWrittenPromptly(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	store, k := s.startNode(checkpoint.Options{}) // no periodic writes
	waitWritten := func(keys uint64) {
		t.Helper()
		testkit.Eventually(t, "the checkpoint is written", func() bool { return k.Stats().Written == keys })
	}
	h := mustOpen(t, store, key("alice", "1"))
	setSequence(h, engineSubject(1), 5)
	waitWritten(1)
	setSequence(h, engineSubject(1), 6) // not urgent
	setSequence(h, engineSubject(2), 7)
	waitWritten(2)
	setSequence(h, engineSubject(2), 8)

	next, nextKeeper := s.startNode(checkpoint.Options{})
	h = mustOpen(t, next, key("alice", "1"))
	for i, seq := range []uint64{6, 7} {
		wantResumesFrom(t, h, engineSubject(i+1), seq)
		setSequence(h, engineSubject(i+1), 9) // not urgent, because the subject was restored
	}
	setSequence(mustOpen(t, next, key("alice", "2")), engineSubject(1), 1)
	testkit.Eventually(t, "the checkpoint is written", func() bool { return nextKeeper.Stats().Written > 0 })
	if n := nextKeeper.Stats().Written; n != 1 {
		t.Errorf("%d keys were written", n)
	}
}
