package app_test

import (
	"encoding/json"
	"errors"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/internal/testutil/addresstest"
	"github.com/statuswire/statuswire/internal/testutil/logtest"
)

const sampleMetric = "\nstatuswire_connections 0\n"

func TestMetricsUseSeparateListener(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	a := newApp(t, app.Options{DataDir: dir})
	start(t, a)
	e := a.Endpoints()
	if resp, body := get(t, e.Metrics); resp.StatusCode != 200 || !strings.Contains(body, sampleMetric) {
		t.Errorf("%s: %s %q", e.Metrics, resp.Status, body)
	}
	if resp, body := get(t, e.HTTP+"/metrics"); resp.StatusCode != 404 || strings.Contains(body, "statuswire_") {
		t.Errorf("/metrics on the public listener: %s %q", resp.Status, body)
	}
	for _, path := range []string{"/", "/healthz", "/ws", "/v1/conversations/c1/events"} {
		if resp, _ := get(t, strings.TrimSuffix(e.Metrics, "/metrics")+path); resp.StatusCode != 404 {
			t.Errorf("%s on the metrics listener: %s", path, resp.Status)
		}
	}
	text, err := os.ReadFile(filepath.Join(dir, app.EndpointsFile))
	if err != nil {
		t.Fatal(err)
	}
	var endpoints map[string]string
	if err := json.Unmarshal(text, &endpoints); err != nil || endpoints["metrics"] != e.Metrics {
		t.Errorf("endpoints.json is %s (%v)", text, err)
	}
	if code, body := getWithHost(t, e.Metrics, "evil.example:9464"); code != 403 || strings.Contains(body, "statuswire_") {
		t.Errorf("with a foreign Host header: %d %q", code, body)
	}
}

func TestMetricsAddressSetting(t *testing.T) {
	t.Parallel()
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = taken.Close() }()

	a := newApp(t, app.Options{Metrics: app.MetricsOnHTTP})
	start(t, a)
	if e := a.Endpoints(); e.Metrics != e.HTTP+"/metrics" {
		t.Errorf("http: got endpoints %+v", e)
	} else if _, body := get(t, e.Metrics); !strings.Contains(body, sampleMetric) {
		t.Errorf("http: %q", body)
	}

	a = newApp(t, app.Options{Metrics: app.MetricsNone})
	start(t, a)
	if resp, _ := get(t, a.Endpoints().HTTP+"/metrics"); resp.StatusCode != 404 || a.Endpoints().Metrics != "" {
		t.Errorf("none: %s, %+v", resp.Status, a.Endpoints())
	}

	a = newApp(t, app.Options{Metrics: taken.Addr().String()})
	if err := a.Start(t.Context()); err == nil || !strings.Contains(err.Error(), "setting metrics") || !strings.Contains(err.Error(), "address already in use") {
		t.Errorf("address in use: %v", err)
	}
}

// Two servers run on one machine with default settings. The second must log the metrics address
// it falls back to. TestMain simulates the first.
func TestDefaultMetricsAddressFallsBackToFreePort(t *testing.T) {
	t.Parallel()
	log := &logtest.Log{}
	a := newApp(t, app.Options{HTTP: addresstest.Free(t), Logger: slog.New(slog.NewTextHandler(log, nil))})
	start(t, a)
	if _, body := get(t, a.Endpoints().Metrics); !strings.Contains(body, sampleMetric) {
		t.Errorf("%s: %q", a.Endpoints().Metrics, body)
	}
	if !strings.Contains(log.String(), "default metrics address is unavailable") {
		t.Errorf("the log has no warning:\n%s", log)
	}
}

func TestMetricsListenerLimitsConnections(t *testing.T) {
	t.Parallel()
	a := newApp(t, app.Options{})
	start(t, a)
	addr := strings.TrimSuffix(strings.TrimPrefix(a.Endpoints().Metrics, "http://"), "/metrics")
	var silent []net.Conn
	for range 40 { // the limit is 16, plus one spare
		conn, err := net.Dial("tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = conn.Close() }()
		silent = append(silent, conn)
	}
	for i, conn := range silent[17:] { // these are closed without a response
		if err := conn.SetReadDeadline(time.Now().Add(10 * time.Second)); err != nil {
			t.Fatal(err)
		}
		if _, err := conn.Read(make([]byte, 1)); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("connection %d is not closed: %v", 17+i, err)
		}
	}
}
