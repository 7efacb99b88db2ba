package engine_test

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/logtest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestStopIsIdempotent(t *testing.T) {
	t.Parallel()
	e := enginetest.Start(t, enginetest.Options(t))
	enginetest.Stop(t, e)
	enginetest.Stop(t, e)
}

func TestStopWithoutStart(t *testing.T) {
	t.Parallel()
	e, err := engine.New(enginetest.Options(t))
	if err != nil {
		t.Fatal(err)
	}
	enginetest.Stop(t, e)
	if err := e.Start(t.Context()); !errors.Is(err, engine.ErrStarted) {
		t.Errorf("Start after Stop: %v", err)
	}
}

func TestEngineStartsOnlyOnce(t *testing.T) {
	t.Parallel()
	e := enginetest.Start(t, enginetest.Options(t))
	if err := e.Start(t.Context()); !errors.Is(err, engine.ErrStarted) {
		t.Errorf("second Start: %v", err)
	}
	if err := enginetest.Connect(t, e, natsconf.ComponentFanout).FlushTimeout(testkit.WaitLimit); err != nil {
		t.Errorf("the second Start broke the engine: %v", err)
	}
	enginetest.Stop(t, e)
	if err := e.Start(t.Context()); !errors.Is(err, engine.ErrStarted) {
		t.Errorf("Start after Stop: %v", err)
	}
}

func TestMethodsReturnErrNotRunningBeforeStartAndAfterStop(t *testing.T) {
	t.Parallel()
	e, err := engine.New(enginetest.Options(t))
	if err != nil {
		t.Fatal(err)
	}
	check := func(when string) {
		t.Helper()
		if _, err := e.Connect(natsconf.ComponentEdge); !errors.Is(err, engine.ErrNotRunning) {
			t.Errorf("%s: Connect: %v", when, err)
		}
		if _, _, err := e.DialLink(clientAddr); !errors.Is(err, engine.ErrNotRunning) {
			t.Errorf("%s: DialLink: %v", when, err)
		}
		if err := e.Health(); !errors.Is(err, engine.ErrNotRunning) {
			t.Errorf("%s: Health: %v", when, err)
		}
		if e.ServerID() != "" || e.ClientURL() != "" {
			t.Errorf("%s: id %q, url %q", when, e.ServerID(), e.ClientURL())
		}
	}
	check("before Start")
	if err := e.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := e.Health(); err != nil {
		t.Errorf("while running: %v", err)
	}
	if _, err := e.Connect("butler"); err == nil {
		t.Error("Connect succeeded for an unknown component")
	}
	enginetest.Stop(t, e)
	check("after Stop")
}

func TestTwoEnginesRunConcurrently(t *testing.T) {
	t.Parallel()
	a, b := enginetest.Start(t, enginetest.Options(t)), enginetest.Start(t, enginetest.Options(t))
	if a.ServerID() == b.ServerID() || a.ClientURL() == b.ClientURL() {
		t.Errorf("both are %s at %s", a.ServerID(), a.ClientURL())
	}
	enginetest.Stop(t, a)
	if err := enginetest.Connect(t, b, natsconf.ComponentFanout).FlushTimeout(testkit.WaitLimit); err != nil {
		t.Errorf("stopping one engine broke the other: %v", err)
	}
}

func TestStopClosesComponentConnections(t *testing.T) {
	t.Parallel()
	e := enginetest.Start(t, enginetest.Options(t))
	nc := enginetest.Connect(t, e, natsconf.ComponentFanout)
	enginetest.Stop(t, e)
	if !nc.IsClosed() {
		t.Error("the connection is still open")
	}
}

func TestStartReportsListenErrorAndCleansUp(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	opts := enginetest.Options(t)
	opts.Listen = l.Addr().String()
	e, err := engine.New(opts)
	if err != nil {
		t.Fatal(err)
	}
	err = e.Start(t.Context())
	if err == nil || !strings.Contains(err.Error(), "address already in use") {
		t.Errorf("error %v", err)
	}
	enginetest.Stop(t, e)
}

func TestStartReturnsWhenContextIsCanceled(t *testing.T) {
	t.Parallel()
	e, err := engine.New(enginetest.Options(t))
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := e.Start(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("error %v", err)
	}
	enginetest.Stop(t, e)
}

func TestStopInterruptsStart(t *testing.T) {
	t.Parallel()
	e, err := engine.New(enginetest.Options(t))
	if err != nil {
		t.Fatal(err)
	}
	var wg sync.WaitGroup
	wg.Go(func() { e.Start(t.Context()) }) // may fail, but must return
	enginetest.Stop(t, e)
	wg.Wait()
	if err := e.Health(); !errors.Is(err, engine.ErrNotRunning) {
		t.Errorf("it runs: %v", err)
	}
}

func TestMessagesSurviveStopAndStart(t *testing.T) {
	t.Parallel()
	opts := enginetest.Options(t)
	e := enginetest.Start(t, opts)
	ack := publish(t, enginetest.Connect(t, e, natsconf.ComponentBroadcaster), "ingest.c1.engine", `{"text":"hi"}`)
	enginetest.Stop(t, e)

	again := enginetest.Start(t, opts)
	stream := statusStream(t, again)
	m, err := stream.GetMsg(t.Context(), ack.Sequence)
	if err != nil {
		t.Fatal(err)
	}
	if m.Subject != "status.c1.engine" || string(m.Data) != `{"text":"hi"}` {
		t.Errorf("%s %s", m.Subject, m.Data)
	}
}

func TestStartUpdatesStreamSettings(t *testing.T) {
	t.Parallel()
	opts := enginetest.Options(t)
	e := enginetest.Start(t, opts)
	enginetest.Stop(t, e)
	opts.Retention.MaxAge = time.Hour
	info, err := statusStream(t, enginetest.Start(t, opts)).Info(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if info.Config.MaxAge != time.Hour {
		t.Errorf("max age %v", info.Config.MaxAge)
	}
}

func TestLogHasWarningsButNoServerNotices(t *testing.T) {
	t.Parallel()
	var out logtest.Log
	opts := enginetest.Options(t)
	opts.Listen = "0.0.0.0:0"
	opts.Logger = slog.New(slog.NewTextHandler(&out, nil))
	e := enginetest.Start(t, opts)
	if !strings.HasPrefix(e.ClientURL(), "nats://127.0.0.1:") {
		t.Errorf("url %s", e.ClientURL())
	}
	enginetest.Stop(t, e)
	text := out.String()
	if !strings.Contains(text, "keep it private") {
		t.Errorf("no warning of the open listener in:\n%s", text)
	}
	if strings.Contains(text, "Server is ready") {
		t.Errorf("notices at level Info:\n%s", text)
	}
}

func TestLogOmitsTokensAndDeniedLogins(t *testing.T) {
	t.Parallel()
	var out logtest.Log
	opts := enginetest.Options(t)
	opts.Logger = slog.New(slog.NewTextHandler(&out, nil))
	e := enginetest.Start(t, opts)
	callout := enginetest.Connect(t, e, natsconf.ComponentCallout)
	if _, err := callout.Subscribe("$SYS.REQ.USER.AUTH", func(m *nats.Msg) { m.Respond(nil) }); err != nil {
		t.Fatal(err)
	}
	if err := callout.FlushTimeout(testkit.WaitLimit); err != nil {
		t.Fatal(err)
	}
	const token = "c2VjcmV0LXRva2Vu"
	for _, login := range []nats.Option{nats.Token(token), nats.UserInfo("alice", token)} {
		if _, err := nats.Connect(e.ClientURL(), login, nats.Timeout(testkit.WaitLimit)); !errors.Is(err, nats.ErrAuthorization) {
			t.Errorf("login: %v", err)
		}
	}
	if text := out.String(); text != "" {
		t.Errorf("denied logins fill the log:\n%s", text)
	}
	for _, garbage := range []string{"CONNCT ", "", "PUB "} {
		conn, _, err := e.DialLink(clientAddr)
		if err != nil {
			t.Fatal(err)
		}
		go io.WriteString(conn, garbage+`{"auth_token":"`+token+"\"}\r\n") // exits when the write finishes or conn closes
		io.ReadAll(conn)
		conn.Close()
	}
	nc := enginetest.Connect(t, e, natsconf.ComponentEdge)
	nc.Publish("edge.forbidden", nil)
	nc.FlushTimeout(testkit.WaitLimit)
	enginetest.Stop(t, e)

	text := out.String()
	if strings.Contains(text, token) {
		t.Errorf("the log shows a token:\n%s", text)
	}
	for _, want := range []string{"Client parser ERROR", "Publish Violation"} {
		if !strings.Contains(text, want) {
			t.Errorf("the log has no %q:\n%s", want, text)
		}
	}
	if strings.Contains(text, "level=ERROR") {
		t.Errorf("a client's mistake was logged at Error level:\n%s", text)
	}
}

// statusStream returns the STATUS stream through an operator's connection.
func statusStream(t *testing.T, e *engine.Engine) jetstream.Stream {
	t.Helper()
	js, err := jetstream.New(dialOperator(t, e), jetstream.WithDefaultTimeout(testkit.WaitLimit))
	if err != nil {
		t.Fatal(err)
	}
	stream, err := js.Stream(t.Context(), engine.StreamStatus)
	if err != nil {
		t.Fatal(err)
	}
	return stream
}

// After an update of go.mod, follow docs/contributing/upgrade-nats.md.
func TestNothingIsSwitchedOffWithTheVersionsOfGoMod(t *testing.T) {
	t.Parallel()
	var out logtest.Log
	opts := enginetest.Options(t)
	opts.Logger = slog.New(slog.NewTextHandler(&out, nil))
	enginetest.Stop(t, enginetest.Start(t, opts))
	if strings.Contains(out.String(), "untested versions") {
		t.Error(out.String())
	}
}
