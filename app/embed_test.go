package app_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gobwas/ws"
	"github.com/gobwas/ws/wsutil"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/testutil/logtest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

const embeddedSecret = "a secret of the application, of 32 bytes or more"

// application is a program that serves Statuswire at /status, with alice's conversation c1.
type application struct {
	*httptest.Server
	statuswire *app.App
	dataDir    string
	token      string // alice's
}

// startApplication serves HTTP/1.1 with the protocol "http" or "https", and HTTP/2 with "h2". A
// request's X-Peer header replaces its address.
func startApplication(t *testing.T, opts app.Options, protocol string, wrap func(http.ResponseWriter) http.ResponseWriter) *application {
	t.Helper()
	opts.DataDir, opts.NoPorts = t.TempDir(), true
	opts.Token.Issuers = []app.Issuer{{Algorithms: []app.Algorithm{"HS256"}, Secret: []byte(embeddedSecret)}}
	server, err := app.New(opts)
	testkit.Must(t, err)
	mounted := http.StripPrefix("/status", server.Handler())
	a := &application{statuswire: server, dataDir: opts.DataDir, Server: httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if peer := r.Header.Get("X-Peer"); peer != "" {
			r.RemoteAddr = peer
		}
		if wrap != nil {
			w = wrap(w)
		}
		mounted.ServeHTTP(w, r)
	}))}
	a.EnableHTTP2 = protocol == "h2"
	if protocol == "http" {
		a.Start()
	} else {
		a.StartTLS()
	}
	t.Cleanup(a.Close)
	t.Cleanup(func() { stop(t, server) })
	if got := a.get(t, "/v1/conversations/c1", "").StatusCode; got != http.StatusServiceUnavailable {
		t.Errorf("before Start: got %d, want 503", got)
	}
	start(t, server)
	_, err = server.Publisher().PutConversation(t.Context(), broadcaster.Conversation{ID: "c1", Owner: "alice"})
	testkit.Must(t, err)
	a.token, err = broadcaster.SignToken(embeddedSecret, "alice", broadcaster.TokenOptions{})
	testkit.Must(t, err)
	return a
}

func (a *application) get(t *testing.T, path, peer string) *http.Response {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), testkit.WaitLimit)
	t.Cleanup(cancel)
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, a.URL+"/status"+path, nil)
	testkit.Must(t, err)
	request.Header.Set("Authorization", "Bearer "+a.token)
	request.Header.Set("X-Peer", peer)
	response, err := a.Client().Do(request)
	testkit.Must(t, err)
	t.Cleanup(func() { _ = response.Body.Close() })
	return response
}

func (a *application) publish(t *testing.T, text string) {
	t.Helper()
	_, err := a.statuswire.Publisher().Publish(t.Context(), "c1", status.Message{Category: "info", Text: text})
	testkit.Must(t, err)
}

// subscribe opens a WebSocket that is subscribed to c1, and returns what it receives.
func (a *application) subscribe(t *testing.T) (io.Reader, error) {
	t.Helper()
	dialer := ws.Dialer{TLSConfig: &tls.Config{InsecureSkipVerify: true}}
	conn, buffered, _, err := dialer.Dial(t.Context(), "ws"+strings.TrimPrefix(a.URL, "http")+"/status")
	if err != nil {
		return nil, err
	}
	t.Cleanup(func() { _ = conn.Close() })
	testkit.Must(t, conn.SetDeadline(time.Now().Add(testkit.WaitLimit)))
	testkit.Must(t, wsutil.WriteClientBinary(conn, fmt.Appendf(nil, "CONNECT {\"auth_token\":%q,\"verbose\":false,\"headers\":true}\r\nSUB status.c1.info 1\r\nPING\r\n", a.token)))
	var frames io.Reader = conn
	if buffered != nil {
		frames = buffered
	}
	readUntil(t, frames, "PONG")
	return frames, nil
}

func readUntil(t *testing.T, r io.Reader, want string) {
	t.Helper()
	var got []byte
	for b := make([]byte, 1); !bytes.HasSuffix(got, []byte(want)); got = append(got, b[0]) {
		if _, err := io.ReadFull(r, b); err != nil {
			t.Fatalf("%v before %q, after %q", err, want, got)
		}
	}
}

type flushOnlyWriter struct{ http.ResponseWriter }

func (w flushOnlyWriter) Flush() { w.ResponseWriter.(http.Flusher).Flush() }

func TestApplicationCanShutDownFirst(t *testing.T) {
	t.Parallel()
	var requests atomic.Int64
	a := startApplication(t, app.Options{}, "h2", func(w http.ResponseWriter) http.ResponseWriter {
		requests.Add(1)
		return w
	})
	queued, err := a.statuswire.Publisher().QueueRun(t.Context(), "c1", "job", broadcaster.RunOptions{})
	testkit.Must(t, err)
	events := a.get(t, "/v1/conversations/c1/events", "")
	serviceToken, err := keys.ReadToken(keys.Dir(a.dataDir), "service")
	testkit.Must(t, err)
	poll, before := make(chan string, 1), requests.Load()
	request, err := http.NewRequest(http.MethodGet, fmt.Sprintf("%s/status/v1/conversations/c1/runs/job?rev=%d&wait=60s", a.URL, queued.Rev), nil)
	testkit.Must(t, err)
	request.Header.Set("Authorization", "Bearer "+serviceToken)
	go func() {
		response, err := a.Client().Do(request)
		if err != nil {
			poll <- err.Error()
			return
		}
		defer response.Body.Close()
		body, _ := io.ReadAll(response.Body)
		poll <- fmt.Sprintf("%d %s", response.StatusCode, body)
	}()
	testkit.Eventually(t, "the long poll has arrived", func() bool { return requests.Load() == before+1 })

	ctx, cancel := context.WithTimeout(t.Context(), testkit.WaitLimit)
	defer cancel()
	testkit.Must(t, a.Config.Shutdown(ctx))
	if got := <-poll; !strings.HasPrefix(got, "503 ") {
		t.Errorf("a long poll: got %s, want 503", got)
	}
	_, err = io.ReadAll(events.Body)
	testkit.Must(t, err)
	testkit.Must(t, a.statuswire.Publisher().EndRun(ctx, "c1", "job", nil, nil))
}

func TestHandlerReportsMiddlewareThatHidesConnection(t *testing.T) {
	t.Parallel()
	var log logtest.Log
	opts := app.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}
	a := startApplication(t, opts, "http", func(w http.ResponseWriter) http.ResponseWriter { return flushOnlyWriter{w} })
	events := a.get(t, "/v1/conversations/c1/events", "")
	a.publish(t, "Hello")
	readUntil(t, events.Body, "Hello")
	readUntil(t, a.get(t, "/v1/conversations/c1/history", "").Body, "Hello")
	if _, err := a.subscribe(t); err == nil || !strings.Contains(log.String(), "an Unwrap method") {
		t.Errorf("a WebSocket: got %v, and the log\n%s", err, log.String())
	}
}

func TestEmbeddedPublisherActsForUsers(t *testing.T) {
	t.Parallel()
	publisher := startApplication(t, app.Options{}, "http", nil).statuswire.Publisher()
	run, err := publisher.StartRun(t.Context(), "c1", "job", broadcaster.RunOptions{})
	testkit.Must(t, err)
	if _, err := publisher.CancelRun(t.Context(), "c1", "job", "mallory"); !errors.Is(err, status.ErrNotTheirs) {
		t.Errorf("a cancel by a user without access: got %v", err)
	}
	_, err = publisher.CancelRun(t.Context(), "c1", "job", "alice")
	testkit.Must(t, err)
	testkit.Eventually(t, "the worker is cancelled", func() bool { return errors.Is(context.Cause(run.Context()), broadcaster.ErrRunCancelled) })
	testkit.Must(t, run.End(t.Context(), nil, broadcaster.ErrRunCancelled))
	testkit.Must(t, publisher.DeleteConversation(t.Context(), "c1"))
}

func TestHandlerDoesNotServeDemoTokens(t *testing.T) {
	t.Parallel()
	a := newApp(t, app.Options{Demo: true})
	start(t, a)
	response := httptest.NewRecorder()
	a.Handler().ServeHTTP(response, httptest.NewRequest(http.MethodGet, "http://localhost/demo.json", nil))
	if response.Code != http.StatusNotFound {
		t.Errorf("got %d, want 404", response.Code)
	}
}

func TestNoPortsRejectsOptionsThatNeedOne(t *testing.T) {
	t.Parallel()
	var cluster app.Options
	cluster.Engine.Config = []byte(`server_name: a, cluster { name: c, listen: "127.0.0.1:-1" }`)
	for want, opts := range map[string]app.Options{
		"the demo needs ports":   {Demo: true},
		"need the HTTP listener": {TLS: app.TLS{Files: app.CertificateFiles{Cert: "a", Key: "b"}}},
		"needs a NATS listener":  cluster,
	} {
		opts.DataDir, opts.NoPorts = t.TempDir(), true
		if _, err := app.New(opts); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestSecondEmbeddedServerCannotUseTheDataDirectory(t *testing.T) {
	t.Parallel()
	withPorts := app.Options{HTTP: "127.0.0.1:0", Metrics: app.MetricsNone, AdminHTTP: app.AdminNone}
	withPorts.Engine.Listen = "127.0.0.1:0"
	t.Run("with ports", func(t *testing.T) { wantOneServerAtATime(t, withPorts) })
	t.Run("without", func(t *testing.T) { wantOneServerAtATime(t, app.Options{NoPorts: true}) })
}

func wantOneServerAtATime(t *testing.T, opts app.Options) {
	opts.DataDir = t.TempDir()
	newServer := func() *app.App {
		server, err := app.New(opts)
		testkit.Must(t, err)
		t.Cleanup(func() { stop(t, server) })
		return server
	}
	first := newServer()
	start(t, first)
	if err := newServer().Start(t.Context()); err == nil || !strings.Contains(err.Error(), "another server is using the data directory") {
		t.Errorf("the second server starts with %v", err)
	}
	stop(t, first)
	start(t, newServer())
}
