package app_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/admin/adminclient"
	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestRunLibrary(t *testing.T) {
	opts := app.Options{DataDir: t.TempDir()}
	opts.Runs.TextBytes = 200_000
	a := newApp(t, opts)
	start(t, a)
	key, err := nats.NkeyOptionFromSeed(keys.ServiceFile(opts.DataDir))
	testkit.Must(t, err)
	secret, err := keys.ReadTokenSecret(opts.DataDir)
	testkit.Must(t, err)
	token, err := identity.Issue(secret, "alice", time.Hour, time.Now())
	testkit.Must(t, err)
	operator := adminclient.New(connectOperator(t, a, opts.DataDir), admin.OperatorName)
	_, err = operator.Create(t.Context(), admin.CreateRequest{ID: "c", Owner: "alice"})
	testkit.Must(t, err)
	service, err := nats.Connect(a.Endpoints().NATS, key, nats.Timeout(time.Minute), nats.ReconnectWait(10*time.Millisecond))
	testkit.Must(t, err)
	defer service.Close()
	user := connectAs(t, a.Endpoints().WS, nats.Token(token))
	publisher, err := broadcaster.NewPublisher(service, broadcaster.PublisherOptions{})
	testkit.Must(t, err)

	begin := func(t *testing.T, id string, opts broadcaster.RunOptions) *broadcaster.Run {
		run, err := publisher.StartRun(t.Context(), "c", id, opts)
		testkit.Must(t, err)
		return run
	}
	page := func(t *testing.T, format string, args ...any) (run status.Run) {
		t.Helper()
		m, err := user.Request("edge.c.run", fmt.Appendf(nil, format, args...), time.Minute)
		testkit.Must(t, err)
		if bad := status.ErrorOf(m.Data); bad != nil {
			t.Fatal(bad)
		}
		testkit.Must(t, json.Unmarshal(m.Data, &run))
		return run
	}
	read := func(t *testing.T, id string) status.Run {
		run := page(t, `{"op":"get","run":%q}`, id)
		for more := run.More; more != ""; {
			next := page(t, `{"op":"get","run":%q,"cursor":%q}`, id, more)
			run.Parts["a"], more = run.Parts["a"]+next.Parts["a"], next.More
		}
		return run
	}
	// ask asks a question and returns once it is open.
	ask := func(t *testing.T, id string, run *broadcaster.Run) (result func() (status.Answer, error)) {
		var answer status.Answer
		failed := make(chan error, 1)
		go func() {
			var err error
			answer, err = run.AskQuestion(t.Context(), broadcaster.Question{ID: "q", Text: "Go?", Options: []string{"yes", "no"}})
			failed <- err
		}()
		testkit.Eventually(t, "the run waits", func() bool { return read(t, id).State == status.RunWaiting })
		return func() (status.Answer, error) {
			testkit.Eventually(t, "Ask returns", func() bool { return len(failed) > 0 })
			return answer, <-failed
		}
	}

	t.Run("writes split runes, large texts and invalid bytes", func(t *testing.T) {
		run := begin(t, "text", broadcaster.RunOptions{Category: "tool"})
		large := strings.Repeat("\x01", 30_000) + strings.Repeat("😀", 20_000)
		for _, piece := range []string{"\xe2", "\x82", "\xac", "", " ", large, "\xff!", "\xf0\x9f"} {
			if n, err := io.WriteString(run.Part("a"), piece); n != len(piece) || err != nil {
				t.Fatalf("wrote %d of %d bytes: %v", n, len(piece), err)
			}
		}
		testkit.Must(t, run.End(t.Context(), map[string]int{"n": 1}, nil))
		if got := read(t, "text"); got.Parts["a"] != "€ "+large+"\ufffd!\ufffd" || string(got.Result) != `{"n":1}` {
			t.Errorf("%d bytes, result %s", len(got.Parts["a"]), got.Result)
		}
		if _, err := io.WriteString(run.Part("a"), "late"); !errors.Is(err, status.ErrRunEnded) {
			t.Errorf("a write after the end: %v", err)
		}
		if _, err := publisher.StartRun(t.Context(), "c", "text", broadcaster.RunOptions{}); !errors.Is(err, status.ErrRunEnded) {
			t.Errorf("a start after the end: %v", err)
		}
	})

	t.Run("lost text or a rejected result fails the run", func(t *testing.T) {
		run := begin(t, "long", broadcaster.RunOptions{})
		for _, text := range []string{strings.Repeat("x", 300_000), "would leave a gap"} {
			if n, err := io.WriteString(run.Part("a"), text); n >= len(text) || !errors.Is(err, status.ErrRunLimit) {
				t.Fatalf("wrote %d bytes: %v", n, err)
			}
		}
		for id, err := range map[string]error{
			"long":   run.End(t.Context(), nil, nil),
			"result": begin(t, "result", broadcaster.RunOptions{}).End(t.Context(), strings.Repeat("x", 2<<20), nil),
		} {
			if got := read(t, id); err == nil || got.State != status.RunFailed || got.Error == nil {
				t.Errorf("%s is %s, and End returned %v", id, got.State, err)
			}
		}
	})

	t.Run("an answer arrives across a reconnect", func(t *testing.T) {
		run := begin(t, "ask", broadcaster.RunOptions{})
		result := ask(t, "ask", run)
		testkit.Must(t, service.ForceReconnect())
		page(t, `{"op":"answer","run":"ask","question":"q","value":"yes"}`)
		_, err := io.WriteString(run.Part("a"), "once")
		testkit.Must(t, err)
		if answer, err := result(); err != nil || answer.User != "alice" || string(answer.Value) != `"yes"` {
			t.Errorf("%+v, %v", answer, err)
		}
		testkit.Must(t, run.End(t.Context(), nil, errors.New("no luck")))
		if got := read(t, "ask"); string(got.Error) != `"An error occurred."` || got.Parts["a"] != "once" {
			t.Errorf("%+v", got)
		}
	})

	t.Run("a cancel ends Ask and the context", func(t *testing.T) {
		run := begin(t, "cancel", broadcaster.RunOptions{})
		result := ask(t, "cancel", run)
		page(t, `{"op":"cancel","run":"cancel"}`)
		if _, err := result(); !errors.Is(err, broadcaster.ErrRunCancelled) || !errors.Is(context.Cause(run.Context()), err) {
			t.Errorf("Ask returned %v, the context has %v", err, context.Cause(run.Context()))
		}
		_, err := io.WriteString(run.Part("a"), "Stopped.")
		testkit.Must(t, err)
		testkit.Must(t, run.End(run.Context(), nil, run.Context().Err()))
		if got := read(t, "cancel"); got.State != status.RunCancelled || got.Parts["a"] != "Stopped." {
			t.Errorf("%+v", got)
		}
	})

	t.Run("heartbeats outlast the timeout", func(t *testing.T) {
		ctx, abandon := context.WithCancel(t.Context())
		defer abandon()
		// A machine that stalls for a whole timeout legitimately ends the run, so retry with
		// longer timeouts. Without heartbeats, every attempt would time out.
		for _, timeout := range []time.Duration{time.Second, 5 * time.Second, 25 * time.Second} {
			alive, silent := fmt.Sprint("alive", timeout), fmt.Sprint("silent", timeout)
			for _, opts := range []broadcaster.RunOptions{{Timeout: timeout}, {}} { // the second start resumes the run
				if _, err := publisher.StartRun(ctx, "c", alive, opts); !errors.Is(err, status.ErrRunEnded) {
					testkit.Must(t, err)
				}
			}
			_, err := service.Request("status.c._run", fmt.Appendf(nil, `{"op":"start","run":%q,"timeout":%q}`, silent, timeout+500*time.Millisecond), time.Minute)
			testkit.Must(t, err)
			m, err := service.Request("status.c._run", fmt.Appendf(nil, `{"op":"get","run":%q,"rev":1,"wait":"60s"}`, silent), 2*time.Minute)
			testkit.Must(t, err)
			if !strings.Contains(string(m.Data), `"timed_out"`) {
				t.Fatalf("without heartbeats: %s", m.Data)
			}
			if read(t, alive).State == status.RunRunning {
				return
			}
		}
		t.Error("every run ended despite its heartbeats")
	})

	t.Run("deleting the conversation ends the context", func(t *testing.T) {
		run := begin(t, "deleted", broadcaster.RunOptions{})
		_, err := operator.Delete(t.Context(), "c")
		testkit.Must(t, err)
		testkit.Eventually(t, "the context ends", func() bool { return run.Context().Err() != nil })
	})
}
