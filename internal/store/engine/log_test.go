//go:build integration

package engine_test

import (
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/observability/loglimit"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/logtest"
)

// Anyone who can reach the listener can make nats-server log a distinct line for each
// connection.
func TestLogLimitsBadConnectionFloodButKeepsOtherLines(t *testing.T) {
	t.Parallel()
	var out logtest.Log
	h := loglimit.New(slog.NewTextHandler(&out, nil), loglimit.Options{Network: limit.Network})
	defer h.Close()
	opts := enginetest.Options(t)
	opts.Logger = slog.New(h)
	e := enginetest.Start(t, opts)
	const connections = 200
	for range connections {
		conn, err := net.Dial("tcp", strings.TrimPrefix(e.ClientURL(), "nats://"))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := io.WriteString(conn, "CONNCT "+strings.Repeat("x", 100)+"\r\n"); err != nil {
			t.Fatal(err)
		}
		_, _ = io.ReadAll(conn) // until the server closes it
		_ = conn.Close()
	}
	// The same kind of line from another source: a callout connection, which the server logs as
	// a pipe.
	conn, _, err := e.DialLink(clientAddr)
	if err != nil {
		t.Fatal(err)
	}
	go func() { _, _ = io.WriteString(conn, "CONNCT \r\n") }() // exits when the write finishes or conn closes
	_, _ = io.ReadAll(conn)
	_ = conn.Close()
	// A line caused by an internal component.
	nc := enginetest.Connect(t, e, natsconf.ComponentEdge, nats.NoReconnect())
	if err := nc.Publish("edge.forbidden", nil); err != nil {
		t.Fatal(err)
	}
	// That line is logged asynchronously. If it never appears, the check below fails.
	for deadline := time.Now().Add(20 * time.Second); out.Count("part=edge") == 0 && time.Now().Before(deadline); {
		time.Sleep(5 * time.Millisecond)
	}
	enginetest.Stop(t, e)
	h.Close()

	text := out.String()
	if n := strings.Count(text, "\n"); n > 20 {
		t.Errorf("%d lines for %d connections:\n%.2000s", n, connections, text)
	}
	for _, want := range []string{
		"pipe - cid:", "suppressed repeated log lines", `like="NATS server connection"`, "part=edge",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("the log has no %q:\n%s", want, text)
		}
	}
}
