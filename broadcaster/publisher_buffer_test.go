package broadcaster_test

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestBufferedPart(t *testing.T) {
	t.Parallel()
	nc, stop := serve()
	defer stop()
	publisher, err := broadcaster.NewPublisher(nc, broadcaster.PublisherOptions{})
	testkit.Must(t, err)
	ctx := t.Context()

	// begin returns a run with "1" stored, "2" buffered, and an interval that does not end.
	// stored reads the run without flushing it.
	begin := func(t *testing.T, runCtx context.Context) (run *broadcaster.Run, stored func() status.Run) {
		run, err := publisher.StartRun(runCtx, "c1", t.Name(), broadcaster.RunOptions{Replace: true, FlushInterval: 1_000_000 * time.Hour, BufferBytes: 5})
		testkit.Must(t, err)
		t.Cleanup(func() { run.Detach(ctx) })
		reader, err := publisher.StartRun(t.Context(), "c1", t.Name(), broadcaster.RunOptions{})
		testkit.Must(t, err)
		stored = func() status.Run {
			state, err := reader.Get(ctx)
			testkit.Must(t, err)
			return state
		}
		testkit.Must(t, errorOnly(io.WriteString(run.BufferedPart("a"), "1")))
		testkit.Eventually(t, "the first text is stored", func() bool { return stored().Parts["a"] == "1" })
		testkit.Must(t, errorOnly(io.WriteString(run.BufferedPart("a"), "2")))
		if got := stored().Parts["a"]; got != "1" {
			t.Fatalf("%q is stored within the interval", got)
		}
		return run, stored
	}

	for name, tt := range map[string]struct {
		want string
		call func(*broadcaster.Run) error
	}{
		"Flush":   {"12", func(r *broadcaster.Run) error { return r.Flush(ctx) }},
		"Get":     {"12", func(r *broadcaster.Run) error { return errorOnly(r.Get(ctx)) }},
		"Detach":  {"12", func(r *broadcaster.Run) error { return r.Detach(ctx) }},
		"Part":    {"123", func(r *broadcaster.Run) error { return errorOnly(io.WriteString(r.Part("a"), "3")) }},
		"Replace": {"3", func(r *broadcaster.Run) error { return errors.Join(r.Replace("a", "3"), r.Flush(ctx)) }},
		"Publish": {"12", func(r *broadcaster.Run) error {
			return errorOnly(r.Publish(ctx, status.Message{Category: "info", Text: "x"}))
		}},
		"AskWithoutWaiting": {"12", func(r *broadcaster.Run) error {
			return errorOnly(r.AskWithoutWaiting(ctx, broadcaster.Question{ID: "q", Text: "Go?"}))
		}},
		"End with split runes": {"12😀😀😀\ufffd", func(r *broadcaster.Run) error {
			return r.End(ctx, nil, errorOnly(io.WriteString(r.BufferedPart("a"), "😀😀😀\xf0")))
		}},
	} {
		t.Run("is flushed by "+name, func(t *testing.T) {
			run, stored := begin(t, ctx)
			if err, got := tt.call(run), stored().Parts["a"]; err != nil || got != tt.want {
				t.Errorf("stored %q, want %q: %v", got, tt.want, err)
			}
		})
	}

	t.Run("keeps accepted text when the context of StartRun ends", func(t *testing.T) {
		runCtx, cancel := context.WithCancel(ctx)
		run, stored := begin(t, runCtx)
		cancel()
		testkit.Must(t, run.End(runCtx, nil, nil))
		if got := stored(); got.State != status.RunCompleted || got.Parts["a"] != "12" {
			t.Errorf("%+v", got)
		}
		if _, err := io.WriteString(run.BufferedPart("a"), "3"); err == nil {
			t.Error("Write succeeded after End")
		}
	})

	for name, cause := range map[string]error{"finishes": nil, "stops": context.Canceled} {
		t.Run("lost text fails the run of a worker that "+name, func(t *testing.T) {
			run, stored := begin(t, ctx)
			testkit.Must(t, errorOnly(io.WriteString(run.BufferedPart("bad\nname"), "x")))
			if err := run.Flush(ctx); !errors.Is(err, status.ErrBadRequest) || !errors.Is(context.Cause(run.Context()), err) {
				t.Errorf("Flush: %v; Context: %v", err, context.Cause(run.Context()))
			}
			err := run.End(ctx, nil, cause)
			if got := stored(); (err == nil) == (cause == nil) || got.State != status.RunFailed || !strings.Contains(string(got.Error), "control characters") {
				t.Errorf("End: %v; %+v", err, got)
			}
		})
	}

	for _, opts := range []broadcaster.RunOptions{{FlushInterval: -1}, {BufferBytes: -1}} {
		if _, err := publisher.StartRun(ctx, "c1", "negative", opts); !errors.Is(err, status.ErrBadRequest) {
			t.Errorf("%+v: %v", opts, err)
		}
	}
}

func errorOnly[T any](_ T, err error) error { return err }
