package history_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// recreateStream deletes the stream and creates it again.
func recreateStream(t *testing.T, nc *nats.Conn) {
	t.Helper()
	js, err := jetstream.New(nc, jetstream.WithDefaultTimeout(testkit.WaitLimit))
	if err != nil {
		t.Fatal(err)
	}
	old, err := js.Stream(t.Context(), "STATUS")
	if err != nil {
		t.Fatal(err)
	}
	config := old.CachedInfo().Config
	// The server removes the old stream's files after it replies, so the new stream may pick
	// them up or conflict with them (nats-server 2.15.2).
	for deadline := time.Now().Add(10 * time.Second); ; {
		if err := js.DeleteStream(t.Context(), "STATUS"); err != nil && !errors.Is(err, jetstream.ErrStreamNotFound) {
			t.Fatal(err)
		}
		st, err := js.CreateStream(t.Context(), config)
		if err == nil && st.CachedInfo().State.LastSeq == 0 {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("cannot re-create the stream: %v", err)
		}
	}
}

// firstBatch reads the first batch after the position.
func firstBatch(t *testing.T, r *history.Reader, at streampos.Position) history.Batch {
	t.Helper()
	b, err := r.Replay(history.Query{Conversation: "c1", Place: at}).Next(t.Context(), 100)
	if err != nil {
		t.Fatalf("%+v: %v", at, err)
	}
	return b
}

// The new stream is longer than the old one, so only the epoch reveals the change.
func TestReplayRejectsPositionFromRecreatedStream(t *testing.T) {
	t.Parallel()
	nc, _ := startStream(t)
	r := history.NewReader(nc)
	last := store(t, nc, "status.c1.engine", "status.c1.engine", "status.c1.tool")
	known := firstBatch(t, r, streampos.Position{})
	if known.Epoch == "" || known.UpTo != last {
		t.Fatalf("first %+v", known)
	}
	at := streampos.Position{Epoch: known.Epoch, After: known.UpTo}
	store(t, nc, "status.c1.info")
	if b := firstBatch(t, r, at); !slices.Equal(sequences(b.Messages), []uint64{4}) || b.Epoch != known.Epoch {
		t.Fatalf("the same stream: %+v", b)
	}
	inProgress := r.Replay(history.Query{Conversation: "c1"})
	if _, err := inProgress.Next(t.Context(), 1); err != nil {
		t.Fatal(err)
	}

	recreateStream(t, nc)
	for range 6 {
		store(t, nc, "status.c1.engine")
	}
	for name, p := range map[string]*history.Replay{
		"old position":                  r.Replay(history.Query{Conversation: "c1", Place: at}),
		"old epoch only":                r.Replay(history.Query{Conversation: "c1", Place: streampos.Position{Epoch: known.Epoch}}),
		"replay in progress":            inProgress,
		"old position, no new statuses": r.Replay(history.Query{Conversation: "c2", Place: at}),
	} {
		for range 2 { // a retry must fail too
			b, err := p.Next(t.Context(), 100)
			if !errors.Is(err, history.ErrEpochMismatch) || !errors.Is(err, history.ErrAheadOfStream) {
				t.Errorf("%s: %+v, %v", name, b, err)
			}
		}
	}
	// A query without an epoch gets the current messages and epoch.
	b := firstBatch(t, r, streampos.Position{After: 4})
	if !slices.Equal(sequences(b.Messages), []uint64{5, 6}) || b.Epoch == "" || b.Epoch == known.Epoch {
		t.Errorf("without an epoch %+v, the old one was %s", b, known.Epoch)
	}
	s, err := r.Snapshot(t.Context(), "c1")
	if err != nil || s.Epoch != b.Epoch {
		t.Errorf("snapshot epoch %s, replay epoch %s; %v", s.Epoch, b.Epoch, err)
	}
}

// A snapshot labeled with a later epoch than its data would hide the start of the new stream.
// An earlier label only causes a second read.
func TestSnapshotEpochIsNeverNewerThanItsData(t *testing.T) {
	t.Parallel()
	nc, _ := startStream(t)
	r := history.NewReader(nc)
	store(t, nc, "status.c1.engine")
	old, err := r.Snapshot(t.Context(), "c1")
	if err != nil {
		t.Fatal(err)
	}
	recreateStream(t, nc)
	store(t, nc, "status.c1.tool", "status.c1.tool")
	s, err := r.Snapshot(t.Context(), "c1")
	if err != nil || s.UpToSequence != 2 {
		t.Fatalf("%+v, %v", s, err)
	}
	if s.Epoch != old.Epoch {
		firstBatch(t, r, streampos.Position{Epoch: s.Epoch, After: s.UpToSequence})
	} else if _, err := r.Replay(history.Query{Conversation: "c1", Place: streampos.Position{Epoch: s.Epoch, After: 2}}).Next(t.Context(), 10); !errors.Is(err, history.ErrEpochMismatch) {
		t.Errorf("the next replay returned %v, want ErrEpochMismatch", err)
	}
	deadline := time.Now().Add(10 * time.Second)
	for s.Epoch == old.Epoch {
		if time.Now().After(deadline) {
			t.Fatal("the new epoch was never reported")
		}
		if s, err = r.Snapshot(t.Context(), "c1"); err != nil {
			t.Fatal(err)
		}
	}
}

func TestEpochSurvivesRestartAndConfigChange(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	run := func(use func(nc *nats.Conn, js jetstream.JetStream)) {
		s, err := server.NewServer(&server.Options{JetStream: true, StoreDir: dir, DontListen: true, NoSigs: true, NoLog: true})
		if err != nil {
			t.Fatal(err)
		}
		s.Start()
		defer func() { s.Shutdown(); s.WaitForShutdown() }()
		if !s.ReadyForConnections(10 * time.Second) {
			t.Fatal("server is not ready")
		}
		nc := connectTo(t, s)
		defer nc.Close()
		js, err := jetstream.New(nc, jetstream.WithDefaultTimeout(testkit.WaitLimit))
		if err != nil {
			t.Fatal(err)
		}
		use(nc, js)
	}
	config := jetstream.StreamConfig{Name: "STATUS", Subjects: []string{"status.*.*"}, AllowDirect: true}
	var was string
	run(func(nc *nats.Conn, js jetstream.JetStream) {
		if _, err := js.CreateStream(t.Context(), config); err != nil {
			t.Fatal(err)
		}
		was = firstBatch(t, history.NewReader(nc), streampos.Position{}).Epoch
		config.MaxMsgs = 7
		if _, err := js.UpdateStream(t.Context(), config); err != nil {
			t.Fatal(err)
		}
		if now := firstBatch(t, history.NewReader(nc), streampos.Position{}).Epoch; now != was || now == "" {
			t.Errorf("after a config change: got epoch %q, want %q", now, was)
		}
	})
	run(func(nc *nats.Conn, _ jetstream.JetStream) {
		if now := firstBatch(t, history.NewReader(nc), streampos.Position{}).Epoch; now != was {
			t.Errorf("after a restart: got epoch %q, want %q", now, was)
		}
	})
}
