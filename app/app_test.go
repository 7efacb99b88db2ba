package app_test

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/internal/gateway"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestMain(m *testing.M) {
	app.OccupyDefaultAddresses()
	goleak.VerifyTestMain(m)
}

func newApp(t *testing.T, opts app.Options) *app.App {
	t.Helper()
	if opts.DataDir == "" {
		opts.DataDir = t.TempDir()
	}
	if opts.HTTP == "" {
		opts.HTTP = "127.0.0.1:0"
	}
	opts.Engine.Listen = "127.0.0.1:0"
	a, err := app.New(opts)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { stop(t, a) })
	return a
}

func start(t *testing.T, a *app.App) {
	t.Helper()
	if err := a.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
}

func stop(t *testing.T, a *app.App) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	if err := a.Stop(ctx); err != nil {
		t.Error(err)
	}
}

// get fetches url on a new connection and returns the response and its body.
func get(t *testing.T, url string) (*http.Response, string) {
	t.Helper()
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	resp, err := client.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp, string(body)
}

func TestStartWritesEndpointsFileAndStopRemovesIt(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	a := newApp(t, app.Options{DataDir: dir})
	start(t, a)
	line, err := os.ReadFile(filepath.Join(dir, app.EndpointsFile))
	if err != nil {
		t.Fatal(err)
	}
	var e app.Endpoints
	if err := json.Unmarshal(line, &e); err != nil || e != a.Endpoints() || strings.Count(string(line), "\n") != 1 {
		t.Fatalf("endpoints.json %q, %v", line, err)
	}
	for path, want := range map[string]int{"/healthz": 200, "/readyz": 200, "/": 200, "/demo.json": 404} {
		if resp, _ := get(t, e.HTTP+path); resp.StatusCode != want {
			t.Errorf("%s: %s, want %d", path, resp.Status, want)
		}
	}
	if _, err := os.Stat(filepath.Join(dir, "nats", "context", "service.json")); err != nil {
		t.Error(err)
	}
	stop(t, a)
	if _, err := os.Stat(filepath.Join(dir, app.EndpointsFile)); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("endpoints.json is still there: %v", err)
	}
}

func TestAppStartsOnceAndStopIsIdempotent(t *testing.T) {
	t.Parallel()
	a := newApp(t, app.Options{})
	stop(t, a) // without Start
	if err := a.Start(t.Context()); !errors.Is(err, app.ErrStarted) {
		t.Fatalf("start after stop: %v", err)
	}
	b := newApp(t, app.Options{})
	start(t, b)
	if err := b.Start(t.Context()); !errors.Is(err, app.ErrStarted) {
		t.Fatalf("start twice: %v", err)
	}
	stop(t, b)
	stop(t, b)
}

func TestSilentConnectionsDoNotDelayStop(t *testing.T) {
	t.Parallel()
	testStopWithSilentConnections(t, testkit.WaitLimit)
}

func testStopWithSilentConnections(t *testing.T, drainTimeout time.Duration) {
	a := newApp(t, app.Options{DrainTimeout: drainTimeout, Gateway: gateway.Options{ConnectTimeout: time.Hour}})
	start(t, a)
	for _, begin := range []string{"", "GET /ws HTTP/1.1\r\nHost: x\r\nX-"} {
		conn, err := net.Dial("tcp", strings.TrimPrefix(a.Endpoints().HTTP, "http://"))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if _, err := io.WriteString(conn, begin); err != nil {
			t.Fatal(err)
		}
	}
	get(t, a.Endpoints().HTTP+"/healthz") // accepted after the silent connections
	stop(t, a)
}

func TestTwoInstancesRunInOneProcess(t *testing.T) {
	t.Parallel()
	a, b := newApp(t, app.Options{}), newApp(t, app.Options{})
	start(t, a)
	start(t, b)
	if a.Endpoints().HTTP == b.Endpoints().HTTP || a.Endpoints().NATS == b.Endpoints().NATS {
		t.Fatalf("%+v, %+v", a.Endpoints(), b.Endpoints())
	}
}

func TestFailedStartCleansUp(t *testing.T) {
	t.Parallel()
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	dir := t.TempDir()
	for component, opts := range map[string]app.Options{ // one of the first to start, and one of the last
		"metrics listener": {DataDir: dir, Metrics: taken.Addr().String()},
		"admin API":        {DataDir: dir, AdminHTTP: taken.Addr().String()},
	} {
		err = newApp(t, opts).Start(t.Context())
		if err == nil || !strings.Contains(err.Error(), component) || !strings.Contains(err.Error(), taken.Addr().String()) {
			t.Fatalf("got %v", err)
		}
	}
	if _, err := os.Stat(filepath.Join(dir, app.EndpointsFile)); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("endpoints.json was written: %v", err)
	}
	// goleak verifies that nothing is left running. The data directory must be reusable.
	b := newApp(t, app.Options{DataDir: dir})
	start(t, b)
}

func TestDemoRequiresLoopbackAddress(t *testing.T) {
	t.Parallel()
	for _, addr := range []string{":8080", "0.0.0.0:8080", "192.0.2.1:8080", "example.com:8080"} {
		if _, err := app.New(app.Options{DataDir: t.TempDir(), HTTP: addr, Demo: true}); err == nil || !strings.Contains(err.Error(), "loopback") {
			t.Errorf("%s: %v", addr, err)
		}
	}
	dir := t.TempDir()
	a := newApp(t, app.Options{Demo: true, DataDir: dir})
	start(t, a)
	resp, body := get(t, a.Endpoints().HTTP+"/demo.json")
	if resp.StatusCode != 200 || resp.Header.Get("Cache-Control") != "no-store" {
		t.Fatalf("%s %s", resp.Status, body)
	}
	for _, want := range []string{`"user":"alice"`, `"user":"mallory"`, `"data":"` + dir + `"`} {
		if !strings.Contains(body, want) {
			t.Errorf("%s lacks %s", body, want)
		}
	}
}
