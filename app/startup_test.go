//go:build integration

package app_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire"
	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/testutil/addresstest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// isUnavailableError reports whether err has the code that tells a publisher to retry.
func isUnavailableError(err error) bool {
	var api *jetstream.APIError
	return errors.As(err, &api) && int(api.ErrorCode) == status.ErrUnavailable.ErrCode && api.Code == 503
}

// The test starts one node of a three-node cluster.
func TestNodeReportsWaitingForCluster(t *testing.T) {
	t.Parallel()
	t.Run("metrics listener", func(t *testing.T) { testWaitingForCluster(t, addresstest.Free(t)) })
	t.Run("metrics on HTTP", func(t *testing.T) { testWaitingForCluster(t, app.MetricsOnHTTP) })
}

func testWaitingForCluster(t *testing.T, metrics string) {
	t.Parallel()
	http1, nats1, route := addresstest.Free(t), addresstest.Free(t), addresstest.Free(t)
	conf := fmt.Appendf(statuswire.DefaultNATSConfig(), "\nserver_name: n1\ncluster { name: c, listen: %q, routes: [\"nats://%s\", \"nats://127.0.0.1:1\", \"nats://127.0.0.1:2\"] }\n", route, route)
	dir := t.TempDir()
	a, err := app.New(app.Options{DataDir: dir, HTTP: http1, Metrics: metrics, Engine: engine.Options{Config: conf, Listen: nats1}})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	started := make(chan error, 1)
	go func() { started <- a.Start(ctx) }() // returns when ctx is canceled
	defer func() {
		cancel()
		if err := <-started; !errors.Is(err, app.ErrStopped) {
			t.Errorf("Start after cancel: %v", err)
		}
		if l, err := net.Listen("tcp", http1); err != nil {
			t.Errorf("address is still in use after stopping: %v", err)
		} else {
			l.Close()
		}
	}()

	const wantStatus = "not ready: waiting for servers: 127.0.0.1:1 (connection refused), 127.0.0.1:2 (connection refused); 1 of 3 reachable, 2 needed; the first start needs all 3"
	testkit.Eventually(t, "it listens", func() bool {
		conn, err := net.Dial("tcp", http1)
		if err == nil {
			conn.Close()
		}
		return err == nil
	})
	testkit.Eventually(t, wantStatus, func() bool {
		_, body := get(t, "http://"+http1+"/readyz")
		return strings.Contains(body, wantStatus)
	})
	for path, want := range map[string]struct {
		code int
		body string
	}{
		"/healthz":                    {200, "ok"},
		"/readyz":                     {503, "waiting"},
		"/":                           {503, "the server is starting: try again"},
		"/ws":                         {503, "the server is starting: try again"},
		"/statuswire.js":              {200, "statuswire-run"},
		"/v1/conversations/c1/events": {503, `"err_code":20030`},
	} {
		resp, body := get(t, "http://"+http1+path)
		if resp.StatusCode != want.code || !strings.Contains(body, want.body) || want.code == 503 && path != "/readyz" && resp.Header.Get("Retry-After") == "" {
			t.Errorf("%s: %s, Retry-After %q, %q; want %v", path, resp.Status, resp.Header.Get("Retry-After"), body, want)
		}
	}

	if metrics == app.MetricsOnHTTP {
		metrics = http1
	}
	if _, body := get(t, "http://"+metrics+"/metrics"); !strings.Contains(body, "\nstatuswire_ready 0\n") || !strings.Contains(body, "\nstatuswire_build_info{") {
		t.Errorf("metrics during startup:\n%s", body)
	}

	login, err := nats.NkeyOptionFromSeed(keys.ServiceFile(dir))
	if err != nil {
		t.Fatal(err)
	}
	js, err := jetstream.New(connectAs(t, "nats://"+nats1, login), jetstream.WithDefaultTimeout(testkit.WaitLimit))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := js.Publish(t.Context(), "status.c1.tool", []byte(`{"text":"hi"}`)); !isUnavailableError(err) || !strings.Contains(err.Error(), "this server is waiting for servers") {
		t.Errorf("publish during startup: %v", err)
	}
}
