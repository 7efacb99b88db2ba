package webhooks_test

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"go.uber.org/goleak"

	"github.com/statuswire/statuswire/internal/delivery/webhooks"
	"github.com/statuswire/statuswire/internal/protocol/webhook"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/logtest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const secret = "a secret of more than 24 bytes"

func startEngine(t *testing.T) *engine.Engine {
	t.Helper()
	opts := enginetest.Options(t)
	opts.Webhooks = true
	return enginetest.Start(t, opts)
}

// service is a webhooks.Service with its log.
type service struct {
	*webhooks.Service
	t      *testing.T
	log    *logtest.Log
	writes *slowWrites
}

// open returns a service that does not deliver yet. Its retries are quick by default.
func open(t *testing.T, e *engine.Engine, opts webhooks.Options, receivers ...webhooks.Receiver) service {
	t.Helper()
	log, writes := new(logtest.Log), new(slowWrites)
	opts.Logger = slog.New(slog.NewTextHandler(log, nil))
	if opts.FirstRetry == 0 {
		opts.FirstRetry, opts.MaxRetry = 10*time.Millisecond, 50*time.Millisecond
	}
	nc := enginetest.Connect(t, e, natsconf.ComponentWebhooks, func(o *nats.Options) error {
		writes.server, o.InProcessServer = o.InProcessServer, writes
		return nil
	})
	s, err := webhooks.New(nc, receivers, opts)
	testkit.Must(t, err)
	t.Cleanup(func() { testkit.Must(t, s.Stop(context.Background())) })
	return service{s, t, log, writes}
}

// slowWrites can delay what a service sends to NATS, as a busy machine or a distant leader does.
type slowWrites struct {
	server  nats.InProcessConnProvider
	enabled atomic.Bool
	delayed atomic.Int64
}

func (w *slowWrites) InProcessConn() (net.Conn, error) {
	conn, err := w.server.InProcessConn()
	return slowConn{conn, w}, err
}

type slowConn struct {
	net.Conn
	writes *slowWrites
}

func (c slowConn) Write(p []byte) (int, error) {
	if c.writes.enabled.Load() {
		time.Sleep(20 * time.Millisecond)
		c.writes.delayed.Add(1)
	}
	return c.Conn.Write(p)
}

func start(t *testing.T, e *engine.Engine, opts webhooks.Options, receivers ...webhooks.Receiver) service {
	t.Helper()
	s := open(t, e, opts, receivers...)
	testkit.Must(t, s.Start(t.Context()))
	return s
}

func event(eventType, run string) webhooks.Event {
	return webhooks.Event{
		ID: hex.EncodeToString([]byte(run + eventType)), Type: eventType, Timestamp: time.Date(2026, 1, 19, 12, 0, 0, 0, time.UTC),
		Data: webhooks.Data{Conversation: "c", Run: run, Attempt: 1, Rev: 1, State: "running"},
	}
}

func (s service) enqueue(runs ...string) {
	s.t.Helper()
	for _, run := range runs {
		testkit.Must(s.t, s.Enqueue(s.t.Context(), event("run.started", run)))
	}
}

// await waits for a condition on the statistics of the first receiver.
func (s service) await(what string, condition func(webhooks.Stats) bool) {
	s.t.Helper()
	if !testkit.Poll(func() bool { return condition(s.Stats()[0]) }) {
		s.t.Fatalf("timed out waiting until %s: %+v\n%s", what, s.Stats()[0], s.log)
	}
}

// limitBacklog lowers the stream's limit for each receiver.
func limitBacklog(t *testing.T, e *engine.Engine, limit int64) {
	t.Helper()
	js, err := jetstream.New(enginetest.Connect(t, e, natsconf.ComponentStateStreams), jetstream.WithDefaultTimeout(testkit.WaitLimit))
	testkit.Must(t, err)
	stream, err := js.Stream(t.Context(), engine.StreamWebhooks)
	testkit.Must(t, err)
	config := stream.CachedInfo().Config
	config.MaxMsgsPerSubject = limit
	_, err = js.UpdateStream(t.Context(), config)
	testkit.Must(t, err)
}

// request is what an application received.
type request struct {
	run    string
	header http.Header
	body   []byte
	at     time.Time
}

// application is an HTTP server that records its requests.
type application struct {
	*httptest.Server
	mu       sync.Mutex // guards the fields below
	requests []request
	byRun    map[string][]request
}

// replyFunc gets the event's run, and how many requests for it came earlier.
type replyFunc func(w http.ResponseWriter, r *http.Request, run string, earlier int)

func accept(http.ResponseWriter, *http.Request, string, int) {}

func hang(_ http.ResponseWriter, r *http.Request, _ string, _ int) { <-r.Context().Done() }

func disconnect(http.ResponseWriter, *http.Request, string, int) { panic(http.ErrAbortHandler) }

func newApplication(t *testing.T, reply replyFunc) *application {
	a := &application{byRun: map[string][]request{}}
	a.Server = httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		var e webhooks.Event
		_ = json.Unmarshal(body, &e) // tests check the run
		got := request{e.Data.Run, r.Header, body, time.Now()}
		a.mu.Lock()
		earlier := len(a.byRun[got.run])
		a.requests, a.byRun[got.run] = append(a.requests, got), append(a.byRun[got.run], got)
		a.mu.Unlock()
		reply(w, r, e.Data.Run, earlier)
	}))
	t.Cleanup(a.Close)
	return a
}

func startApplication(t *testing.T, reply replyFunc) *application {
	a := newApplication(t, reply)
	a.Start()
	return a
}

func (a *application) receiver() webhooks.Receiver {
	return webhooks.Receiver{URL: a.URL + "/hidden-path?key=hidden-query", Secrets: webhook.Secrets{[]byte(secret)}}
}

func (a *application) all() []request {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clone(a.requests)
}

func (a *application) of(run string) []request {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clone(a.byRun[run])
}

// await returns the requests for a run once there are at least n.
func (a *application) await(t *testing.T, run string, n int) []request {
	t.Helper()
	testkit.Eventually(t, "the requests for run "+run, func() bool { return len(a.of(run)) >= n })
	return a.of(run)
}
