package checkpoint_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/delivery/checkpoint"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// quick shortens the keeper's intervals to milliseconds.
var quick = checkpoint.Options{WriteEvery: 5 * time.Millisecond, MaintainEvery: 20 * time.Millisecond}

// keeperStream returns the stream with a keeper's permissions.
func (s *server) keeperStream() jetstream.Stream {
	s.t.Helper()
	js, err := jetstream.New(s.connect(), jetstream.WithDefaultTimeout(testkit.WaitLimit))
	testkit.Must(s.t, err)
	stream, err := js.Stream(s.t.Context(), engine.StreamCheckpoints)
	testkit.Must(s.t, err)
	return stream
}

func messagesOf(t *testing.T, stream jetstream.Stream, node string) uint64 {
	t.Helper()
	info, err := stream.Info(t.Context(), jetstream.WithSubjectFilter("marks."+node))
	testkit.Must(t, err)
	return info.State.Subjects["marks."+node]
}

func awaitWritten(t *testing.T, k *checkpoint.Keeper, records uint64) {
	t.Helper()
	testkit.Eventually(t, fmt.Sprint(records, " records are written"), func() bool { return k.Stats().Written >= records })
}

func TestCheckpointsOutlastLongStop(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	// A page may have been idle for half a day before the stop.
	if age := streamOf(t, s).CachedInfo().Config.MaxAge; age <= 36*time.Hour {
		t.Fatalf("the stream keeps records for %v", age)
	}
	store, k := s.startNode(checkpoint.Options{})
	closeAt(store.Open(key("alice", "closed")), 100)
	setSequence(store.Open(key("alice", "open")), engineSubject(1), 200)
	closedSocket(store, 5, "tool", 300)
	stop(t, k)

	// With these intervals, the stop has been a long one.
	opts := checkpoint.Options{WriteEvery: time.Millisecond, MaintainEvery: time.Millisecond}
	stoppedAt := time.Now()
	testkit.Eventually(t, "the records are old", func() bool { return time.Since(stoppedAt) > 10*time.Millisecond })
	for _, node := range []string{"n1", "joins-later"} {
		store, k = s.startNamedNode(node, opts)
		if got := k.Stats().Restored; got != 2 {
			t.Errorf("%s has restored %d keys", node, got)
		}
		stop(t, k)
		wantResumesFrom(t, store.Open(key("alice", "closed")), engineSubject(1), 100)
		wantResumesFrom(t, store.Open(key("alice", "open")), engineSubject(1), 200)
		wantClaim(t, openSocket(store), 6, "tool@300")
	}
}

func TestEvictedCheckpointDoesNotReturn(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	store, k := s.startNode(checkpoint.Options{MaxKeys: 1})
	closeAt(store.Open(key("alice", "evicted")), 100)
	awaitWritten(t, k, 1)
	closeAt(store.Open(key("alice", "kept")), 200)
	stop(t, k)
	store, _ = s.startNode(checkpoint.Options{})
	wantResumesFrom(t, store.Open(key("alice", "evicted")), engineSubject(1), 0)
	wantResumesFrom(t, store.Open(key("alice", "kept")), engineSubject(1), 200)
}

func TestOutdatedRecordsDoNotPileUp(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	stream := s.keeperStream()
	opts := quick
	opts.MaxKeys = 101
	store, k := s.startNode(opts)
	setSequence(store.Open(key("alice", "idle")), engineSubject(1), 100)
	closedSocket(store, 5, "tool", 300)
	awaitWritten(t, k, 2)
	for load := 0; stream.CachedInfo().State.FirstSeq <= 1; load += 100 {
		if load > 100_000 {
			t.Fatal("the first message is still there")
		}
		written := k.Stats().Written
		for i := load; i < load+100; i++ {
			closeAt(store.Open(key(fmt.Sprint("user", i), "1")), 200)
		}
		awaitWritten(t, k, written+100)
		_, err := stream.Info(t.Context())
		testkit.Must(t, err)
	}
	stop(t, k)
	store, k = s.startNode(checkpoint.Options{})
	if got := k.Stats().Restored; got != 101 {
		t.Errorf("%d keys were restored", got)
	}
	wantResumesFrom(t, store.Open(key("alice", "idle")), engineSubject(1), 100)
	wantClaim(t, openSocket(store), 6, "tool@300")
}

func TestRecordsOfRemovedNodeMoveToAnother(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	stream := s.keeperStream()
	store, k := s.startNamedNode("removed", checkpoint.Options{})
	closeAt(store.Open(tabKey), 100)
	closedSocket(store, 5, "tool", 300)
	stop(t, k)
	_, k = s.startNode(quick)
	testkit.Eventually(t, "its messages are purged", func() bool { return messagesOf(t, stream, "removed") == 0 })
	stop(t, k)
	store, _ = s.startNamedNode("joins-later", checkpoint.Options{})
	wantResumesFrom(t, store.Open(tabKey), engineSubject(1), 100)
	wantClaim(t, openSocket(store), 6, "tool@300")
}

// A reader waits for the stream's last sequence, and takes its absence for a lagging replica.
func TestPurgeLeavesLastMessageOfStream(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	stream := s.keeperStream()
	store, k := s.startNode(checkpoint.Options{})
	closeAt(store.Open(tabKey), 100)
	stop(t, k)
	store, k = s.startNamedNode("removed", checkpoint.Options{})
	setSequence(mustOpen(t, store, key("bob", "1")), engineSubject(1), 100)
	stop(t, k)
	s.startNode(quick)
	testkit.Eventually(t, "its messages are purged", func() bool { return messagesOf(t, stream, "removed") == 0 })
	_, err := stream.GetMsg(t.Context(), stream.CachedInfo().State.LastSeq)
	testkit.Must(t, err)
}

// Without a cluster, the keepers receive nothing from each other, as in a partition.
func TestNodeReadsWhatItHasMissed(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	partitioned, _ := s.startNamedNode("n2", checkpoint.Options{MaintainEvery: 10 * time.Millisecond})
	store, _ := s.startNode(checkpoint.Options{})
	closeAt(store.Open(tabKey), 100)
	testkit.Eventually(t, "the node has the checkpoint", func() bool { return len(partitioned.Subjects(tabKey)) == 1 })
}

func TestRecordsAreWrittenAgainAfterStreamHasLostThem(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	store, k := s.startNode(quick)
	closeAt(store.Open(tabKey), 100)
	awaitWritten(t, k, 1)

	stream := s.keeperStream()
	for seq := range stream.CachedInfo().State.LastSeq {
		testkit.Must(t, stream.DeleteMsg(t.Context(), seq+1))
	}
	testkit.Eventually(t, "a new process has the checkpoint", func() bool {
		_, next := s.startNamedNode("reader", checkpoint.Options{})
		stop(t, next)
		return next.Stats().Restored == 1
	})
}
