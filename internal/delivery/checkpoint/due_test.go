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

// Each record that is written again without need is one more of the stream's bytes.
func TestOnlyChangedOrOldKeysAreDue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t, checkpoint.Options{RewriteEvery: time.Minute})
		want := func(step string, n int) {
			t.Helper()
			if got := s.Due(); got != n {
				t.Fatalf("%s: %d keys are due, want %d", step, got, n)
			}
			s.Write()
		}
		h := mustOpen(t, s, key("alice", "1"))
		want("opened, with nothing to remember", 0)
		setSequence(h, engineSubject(1), 5)
		want("a first mark", 1)
		want("written", 0)
		setSequence(h, engineSubject(1), 5)
		want("the same again", 0)
		setWithSubscriptions(h, engineSubject(1), 5, 2)
		want("one subscription more", 1)
		setSequence(h, engineSubject(1), 6)
		want("further", 1)
		setSequence(h, engineSubject(2), 1)
		want("another subject", 1)
		h.Set(map[string]checkpoint.Checkpoint{engineSubject(3): {}})
		want("the end of one that never was", 0)
		time.Sleep(time.Minute - time.Millisecond)
		want("not yet old", 0)
		time.Sleep(time.Millisecond)
		want("old", 1)
		h.Close()
		want("its connection has ended", 1)
		reopened := mustOpen(t, s, key("alice", "1"))
		want("it is back", 1)
		reopened.Set(map[string]checkpoint.Checkpoint{engineSubject(1): {}, engineSubject(2): {}})
		want("all its subscriptions have ended", 1)
		reopened.Close()
		s.Write()
		if st := s.Stats(); st.Keys != 0 || st.Bytes != 0 {
			t.Errorf("%+v", st)
		}
	})
}

// The record of a key that has nothing any more has to be written over.
func TestEmptyRecordIsWrittenOnce(t *testing.T) {
	t.Parallel()
	s := newStore(t, checkpoint.Options{})
	h := mustOpen(t, s, key("alice", "1"))
	if n := s.Write(); n != 0 {
		t.Fatalf("%d records of a connection without a mark", n)
	}
	setSequence(h, engineSubject(1), 5)
	if n := s.Write(); n != 1 {
		t.Fatalf("%d records", n)
	}
	h.Set(map[string]checkpoint.Checkpoint{engineSubject(1): {}})
	if n := s.Write(); n != 1 {
		t.Fatalf("%d records of what the stream has to forget", n)
	}
	if n := s.Write(); n != 0 {
		t.Fatalf("%d records of what it has forgotten", n)
	}
}

// Of two tabs of one name one had never subscribed: when both had come back, the marks
// stayed for a third that there was not.
func TestConnectionWithoutCheckpointsIsNotExpectedToResume(t *testing.T) {
	t.Parallel()
	s := newStore(t, checkpoint.Options{})
	empty := mustOpen(t, s, key("alice", "1"))
	h := mustOpen(t, s, key("alice", "1"))
	setSequence(h, engineSubject(1), 5)
	empty.Heard() // it is no older life of the other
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
			t.Errorf("%d are refused", n)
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
		t.Errorf("a byte too few: %d are refused", n)
	}
	one := newStore(t, checkpoint.Options{MaxKeys: 1})
	mustOpen(t, one, key("alice", "1"))
	if one.Open(key("alice", "2")) != nil {
		t.Error("a key too many was taken")
	}
}

func TestValidateMinimumValues(t *testing.T) {
	t.Parallel()
	minimum := checkpoint.Options{
		Keep: time.Millisecond, MaxKeys: 1, MaxBytes: 1, MaxAwayPerUser: 2,
		WriteEvery: time.Millisecond, RewriteEvery: time.Millisecond, MaxWriteRate: 1, Timeout: time.Millisecond,
	}
	if err := minimum.Validate(); err != nil {
		t.Error(err)
	}
	below := checkpoint.Options{
		Keep: time.Millisecond - 1, MaxKeys: -1, MaxBytes: -1, MaxAwayPerUser: 1,
		WriteEvery: time.Millisecond - 1, RewriteEvery: -1, MaxWriteRate: -1, Timeout: time.Millisecond - 1,
	}
	err := below.Validate()
	if err == nil {
		t.Fatal("no error")
	}
	for _, name := range []string{"Keep", "MaxKeys", "MaxBytes", "MaxAwayPerUser", "WriteEvery", "RewriteEvery", "MaxWriteRate", "Timeout"} {
		if !strings.Contains(err.Error(), "checkpoint: "+name+" is ") {
			t.Errorf("%s is not named: %v", name, err)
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
		unsubscribed := mustOpen(t, store, key("alice", "2")) // nothing of it is left to be written
		setSequence(unsubscribed, engineSubject(1), 5)
		unsubscribed.Set(map[string]checkpoint.Checkpoint{engineSubject(1): {}})
		unsubscribed.Close()
		testkit.Eventually(t, "more failures", func() bool { return k.Stats().Failures >= before+12 })
		if n := log.Count(text); n != i+1 {
			t.Errorf("outage %d: it was logged %d times", i+1, n)
		}
		written := k.Stats().Written
		rejectWrites(t, s, false)
		testkit.Eventually(t, "it is written", func() bool { return k.Stats().Written > written })
	}
}

func TestLoadFailuresAreLogged(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	var cleanLog logtest.Log
	_, k := s.startNode(checkpoint.Options{Logger: slog.New(slog.NewTextHandler(&cleanLog, nil))})
	stop(t, k)
	if n := cleanLog.Count("level=WARN"); n != 0 {
		t.Errorf("nothing is wrong, and it was logged %d times", n)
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
		t.Errorf("nonsense in the stream was logged %d times", n)
	}
	var missingLog logtest.Log
	store := newStore(t, checkpoint.Options{Logger: slog.New(slog.NewTextHandler(&missingLog, nil)), Timeout: 100 * time.Millisecond})
	if k, err = checkpoint.NewKeeper(s.connect(), "NO_SUCH_STREAM", "n1", store); err != nil {
		t.Fatal(err)
	}
	if err := k.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	stop(t, k)
	if n := missingLog.Count("failed to load checkpoints"); n != 1 {
		t.Errorf("a stream that there is not was logged %d times", n)
	}
}

// Of two tabs of one name one had ended, and the record said until when that one counts: a
// process that was killed later had forgotten the other one, which was there all the time.
func TestRecordOfOpenConnectionDoesNotExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes := checkpoint.Nodes{"a": newStore(t, checkpoint.Options{RewriteEvery: time.Hour})}
		first, second := mustOpen(t, nodes["a"], key("alice", "1")), mustOpen(t, nodes["a"], key("alice", "1"))
		first.Heard() // it is no older life of the second one
		setSequence(first, engineSubject(1), 5)
		setSequence(second, engineSubject(1), 6)
		first.Close()
		stream := map[string]checkpoint.WrittenRecords{"a": nodes.Write("a")}
		time.Sleep(checkpoint.DefaultOptions().Keep + time.Second)
		nodes.Restart("a", newStore(t, checkpoint.Options{}), stream)
		wantResumesFrom(t, mustOpen(t, nodes["a"], key("alice", "1")), engineSubject(1), 5)
	})
}
