package checkpoint_test

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/delivery/checkpoint"
	"github.com/statuswire/statuswire/internal/testutil/logtest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// Every unnecessary write uses space in the stream.
func TestOnlyChangedKeysAreDue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t, checkpoint.Options{MaintainEvery: time.Minute})
		want := func(step string, n int) {
			t.Helper()
			if got := s.Due(); got != n {
				t.Fatalf("%s: %d keys are due, want %d", step, got, n)
			}
			s.Write()
		}
		h := mustOpen(t, s, key("alice", "1"))
		want("opened without checkpoints", 0)
		setSequence(h, engineSubject(1), 5)
		want("first checkpoint", 1)
		want("written", 0)
		setSequence(h, engineSubject(1), 5)
		want("the same again", 0)
		setWithSubscriptions(h, engineSubject(1), 5, 2)
		want("one subscription more", 1)
		setSequence(h, engineSubject(1), 6)
		want("position advanced", 1)
		setSequence(h, engineSubject(2), 1)
		want("another subject", 1)
		h.Set(map[string]checkpoint.Checkpoint{engineSubject(3): {}})
		want("deleting an unknown subject", 0)
		time.Sleep(time.Hour)
		want("old", 0)
		h.Close()
		want("its connection has ended", 1)
		reopened := mustOpen(t, s, key("alice", "1"))
		want("reconnected", 1)
		reopened.Set(map[string]checkpoint.Checkpoint{engineSubject(1): {}, engineSubject(2): {}})
		want("all its subscriptions have ended", 1)
		reopened.Close()
		s.Write()
		if st := s.Stats(); st.Keys != 0 || st.Bytes != 0 {
			t.Errorf("%+v", st)
		}
	})
}

// When a key has no checkpoints left, its record in the stream must be overwritten.
func TestEmptyRecordIsWrittenOnce(t *testing.T) {
	t.Parallel()
	s := newStore(t, checkpoint.Options{})
	h := mustOpen(t, s, key("alice", "1"))
	if n := s.Write(); n != 0 {
		t.Fatalf("got %d records for a connection without checkpoints, want 0", n)
	}
	setSequence(h, engineSubject(1), 5)
	if n := s.Write(); n != 1 {
		t.Fatalf("%d records", n)
	}
	h.Set(map[string]checkpoint.Checkpoint{engineSubject(1): {}})
	if n := s.Write(); n != 1 {
		t.Fatalf("got %d records after the deletion, want 1", n)
	}
	if n := s.Write(); n != 0 {
		t.Fatalf("got %d records after the deletion was written, want 0", n)
	}
}

// Of two tabs with the same name, one never subscribes. It must not count as a connection that
// will resume, or the checkpoints would be kept for a tab that does not exist.
func TestConnectionWithoutCheckpointsIsNotExpectedToResume(t *testing.T) {
	t.Parallel()
	s := newStore(t, checkpoint.Options{})
	empty := mustOpen(t, s, key("alice", "1"))
	h := mustOpen(t, s, key("alice", "1"))
	setSequence(h, engineSubject(1), 5)
	empty.Heard() // shows that this is a separate tab
	empty.Close()
	h.Close()
	next := mustOpen(t, s, key("alice", "1"))
	wantResumesFrom(t, next, engineSubject(1), 5)
	next.Set(map[string]checkpoint.Checkpoint{engineSubject(1): {}})
	wantResumesFrom(t, mustOpen(t, s, key("alice", "1")), engineSubject(1), 0)
}

func TestStoreLimitsAreInclusive(t *testing.T) {
	t.Parallel()
	measure := func(s *checkpoint.Store) int {
		h := mustOpen(t, s, key("alice", "1"))
		setSequence(h, engineSubject(1), 5)
		if n := s.Stats().Refused; n != 0 {
			t.Errorf("%d checkpoints were refused, want 0", n)
		}
		return s.Stats().Bytes
	}
	bytes := measure(newStore(t, checkpoint.Options{}))
	if got := measure(newStore(t, checkpoint.Options{MaxBytes: bytes, MaxKeys: 1})); got != bytes {
		t.Errorf("%d bytes, want %d", got, bytes)
	}
	small := newStore(t, checkpoint.Options{MaxBytes: bytes - 1})
	setSequence(mustOpen(t, small, key("alice", "1")), engineSubject(1), 5)
	if n := small.Stats().Refused; n != 1 {
		t.Errorf("one byte below the needed size: %d refused, want 1", n)
	}
	one := newStore(t, checkpoint.Options{MaxKeys: 1})
	mustOpen(t, one, key("alice", "1"))
	if one.Open(key("alice", "2")) != nil {
		t.Error("Open succeeded above MaxKeys")
	}
}

func TestValidateMinimumValues(t *testing.T) {
	t.Parallel()
	minimum := checkpoint.Options{
		MaxKeys: 1, MaxBytes: 1, MaxAwayPerUser: 2,
		WriteEvery: time.Millisecond, MaintainEvery: time.Millisecond, MaxWriteRate: 1, Timeout: time.Millisecond,
	}
	if err := minimum.Validate(); err != nil {
		t.Error(err)
	}
	below := checkpoint.Options{
		MaxKeys: -1, MaxBytes: -1, MaxAwayPerUser: 1,
		WriteEvery: time.Millisecond - 1, MaintainEvery: -1, MaxWriteRate: -1, Timeout: time.Millisecond - 1,
	}
	err := below.Validate()
	if err == nil {
		t.Fatal("no error")
	}
	for _, name := range []string{"MaxKeys", "MaxBytes", "MaxAwayPerUser", "WriteEvery", "MaintainEvery", "MaxWriteRate", "Timeout"} {
		if !strings.Contains(err.Error(), "checkpoint: "+name+" is ") {
			t.Errorf("error does not mention %s: %v", name, err)
		}
	}
}

func TestWriteFailureIsLoggedOncePerOutage(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	var log logtest.Log
	store, k := s.startNode(checkpoint.Options{WriteEvery: 5 * time.Millisecond, Logger: slog.New(slog.NewTextHandler(&log, nil))})
	const text = "failed to write checkpoints"
	h := mustOpen(t, store, key("alice", "1"))
	for i := range 2 {
		before := k.Stats().Failures
		rejectWrites(t, s, true)
		setSequence(h, engineSubject(1), uint64(5+i))
		testkit.Eventually(t, "some failures", func() bool { return k.Stats().Failures >= before+4 })
		unsubscribed := mustOpen(t, store, key("alice", "2")) // leaves nothing to write
		setSequence(unsubscribed, engineSubject(1), 5)
		unsubscribed.Set(map[string]checkpoint.Checkpoint{engineSubject(1): {}})
		unsubscribed.Close()
		testkit.Eventually(t, "more failures", func() bool { return k.Stats().Failures >= before+12 })
		if n := log.Count(text); n != i+1 {
			t.Errorf("outage %d: failure logged %d times in total", i+1, n)
		}
		written := k.Stats().Written
		rejectWrites(t, s, false)
		testkit.Eventually(t, "the checkpoint is written", func() bool { return k.Stats().Written > written })
	}
}

func TestLoadFailuresAreLogged(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	var cleanLog logtest.Log
	_, k := s.startNode(checkpoint.Options{Logger: slog.New(slog.NewTextHandler(&cleanLog, nil))})
	stop(t, k)
	if n := cleanLog.Count("level=WARN"); n != 0 {
		t.Errorf("got %d warnings, want 0", n)
	}
	js, err := jetstream.New(s.connect(), jetstream.WithDefaultTimeout(testkit.WaitLimit))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := js.Publish(t.Context(), "marks.other", []byte("nonsense")); err != nil {
		t.Fatal(err)
	}
	var invalidLog logtest.Log
	_, k = s.startNode(checkpoint.Options{Logger: slog.New(slog.NewTextHandler(&invalidLog, nil))})
	stop(t, k)
	if n := invalidLog.Count("ignoring invalid stored checkpoints"); n != 1 {
		t.Errorf("invalid record logged %d times, want 1", n)
	}
	var missingLog logtest.Log
	store := newStore(t, checkpoint.Options{Logger: slog.New(slog.NewTextHandler(&missingLog, nil)), Timeout: 100 * time.Millisecond})
	if k, err = checkpoint.NewKeeper(s.connect(), "NO_SUCH_STREAM", "n1", store, noDetours); err != nil {
		t.Fatal(err)
	}
	if err := k.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	stop(t, k)
	if n := missingLog.Count("failed to load checkpoints"); n != 1 {
		t.Errorf("missing stream logged %d times, want 1", n)
	}
}

// Of two tabs with the same name, one closes. The record must not carry that tab's expiry, or a
// later crash would lose the checkpoints of the tab that is still open.
func TestRecordOfOpenConnectionDoesNotExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes := checkpoint.Nodes{"a": newStore(t, checkpoint.Options{MaintainEvery: time.Hour})}
		first, second := mustOpen(t, nodes["a"], key("alice", "1")), mustOpen(t, nodes["a"], key("alice", "1"))
		first.Heard() // shows that this is a separate tab
		setSequence(first, engineSubject(1), 5)
		setSequence(second, engineSubject(1), 6)
		first.Close()
		stream := map[string]checkpoint.WrittenRecords{"a": nodes.Write("a")}
		time.Sleep(day + time.Second)
		nodes.Restart("a", newStore(t, checkpoint.Options{}), stream)
		wantResumesFrom(t, mustOpen(t, nodes["a"], key("alice", "1")), engineSubject(1), 5)
	})
}
