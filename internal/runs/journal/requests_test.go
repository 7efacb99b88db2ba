package journal

import (
	"log/slog"
	"testing"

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

func checkRepeatedWrite(t *testing.T, e *engine.Engine) {
	for _, writer := range []string{"first", "deposed"} {
		late := enginetest.NewLateReplies("run.")
		nc, err := e.Connect(natsconf.ComponentRuns, late.Use)
		testkit.Must(t, err)
		defer nc.Close()
		store := New(nil, nil, nc, slog.Default())
		seq, _, err := store.WriteRecord(t.Context(), &state.Record{Run: status.Run{Conversation: "c", ID: "r", Title: writer}}, 0, nil)
		stored, readErr := store.Record(t.Context(), Key{"c", "r"})
		testkit.Must(t, readErr)
		if succeeded := err == nil && seq == stored.Seq; succeeded != (writer == "first") || stored.Record.Title != "first" || late.Publishes() < 2 {
			t.Errorf("%s: got %d, %v after %d tries; RUNS has %+v", writer, seq, err, late.Publishes(), stored)
		}
	}
}
