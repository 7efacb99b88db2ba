package journal

import (
	"errors"
	"log/slog"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestRepeatedWriteRecognizesOnlyItself(t *testing.T) {
	t.Parallel()
	checkRepeatedWrite(t, enginetest.StartAll(t, []engine.Options{enginetest.Options(t)})[0])
}

// The moment between a cluster's acknowledgement and its next accepted write cannot be held open, so a
// responder plays the stream.
func TestWriteIsRetriedWhileClusterFinishesPreviousOne(t *testing.T) {
	t.Parallel()
	bare, err := server.NewServer(&server.Options{DontListen: true, NoSigs: true})
	testkit.Must(t, err)
	bare.Start()
	defer bare.Shutdown()
	testkit.Eventually(t, "the server is ready", func() bool { return bare.ReadyForConnections(time.Second) })
	nc, err := nats.Connect("", nats.InProcessServer(bare))
	testkit.Must(t, err)
	defer nc.Close()
	reply := `{"error":{"code":400,"err_code":10164,"description":"wrong last sequence"}}`
	_, err = nc.Subscribe("run.>", func(m *nats.Msg) {
		_ = m.Respond([]byte(reply))
		reply = `{"stream":"RUNS","seq":8}`
	})
	testkit.Must(t, err)

	seq, err := New(nil, nil, nc, Disk{}, slog.Default()).WriteEntries(t.Context(), 7, AppendEntries(nil, nil))
	if seq != 8 || err != nil {
		t.Errorf("got %d, %v; want 8", seq, err)
	}
}

func checkRepeatedWrite(t *testing.T, e *engine.Engine) {
	for _, writer := range []string{"first", "deposed"} {
		late := enginetest.NewLateReplies("run.")
		nc, err := e.Connect(natsconf.ComponentRuns, late.Use)
		testkit.Must(t, err)
		defer nc.Close()
		store := New(nil, nil, nc, Disk{}, slog.Default())
		seq, _, err := store.WriteRecord(t.Context(), &state.Record{Run: status.Run{Conversation: "c", ID: "r", Title: writer}}, 0, nil)
		stored, readErr := store.Record(t.Context(), Key{"c", "r"})
		testkit.Must(t, readErr)
		if succeeded := err == nil && seq == stored.Seq; succeeded != (writer == "first") || stored.Record.Title != "first" || late.Publishes() < 2 {
			t.Errorf("%s: got %d, %v after %d tries; RUNS has %+v", writer, seq, err, late.Publishes(), stored)
		}
	}
}

// The store has no connections, so a request that it sends fails with another error.
func TestFullDiskGetsNoPurge(t *testing.T) {
	store := New(nil, nil, nil, Disk{CheckPurge: func(string) error { return syscall.ENOSPC }}, slog.Default())
	if err := store.PurgeConversation(t.Context(), "c"); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("got %v", err)
	}
}
