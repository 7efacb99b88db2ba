package gateway_test

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/gobwas/ws"

	"github.com/statuswire/statuswire/internal/gateway"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// An unauthenticated socket must not be able to make the server buffer a 64 KiB payload.
func TestPublishBeforeConnectIsRejectedBeforePayload(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{ConnectTimeout: time.Hour})
	for name, partial := range map[string]string{
		"a 64 KiB PUB without its payload": "PUB a 65536\r\n",
		"a PUB without a line end":         "PUB status.c1.engine ",
		"a SUB without a line end":         "S",
	} {
		t.Run(name, func(t *testing.T) {
			b := r.dial()
			b.t = t
			b.sendRaw([]byte(partial))
			errs := b.expectClosed(1008)
			if len(errs) != 1 || errs[0] != "-ERR 'Authorization Violation: CONNECT must come first'" {
				t.Fatalf("got %q", errs)
			}
		})
	}
}

// Without this limit, 20 Mbit/s of pings use most of a CPU core.
func TestFramesWithoutOperationsAreRateLimited(t *testing.T) {
	t.Parallel()
	r := newFixture(t, withLimits(func(o *limit.Options) { o.Frames.Value = 5 }))
	connect := []byte(`CONNECT {"auth_token":"alice"}` + "\r\n")
	for _, tt := range []struct {
		name  string
		login bool
		frame func(i int) ws.Frame
	}{
		{"pings", true, func(int) ws.Frame { return ws.NewPingFrame([]byte("hi")) }},
		{"pings before the login", false, func(int) ws.Frame { return ws.NewPingFrame(nil) }},
		{"unsolicited pongs", true, func(int) ws.Frame { return ws.NewPongFrame(nil) }},
		{"empty messages", true, func(int) ws.Frame { return ws.NewBinaryFrame(nil) }},
		{"empty messages before the login", false, func(int) ws.Frame { return ws.NewTextFrame(nil) }},
		{"empty fragments", true, func(i int) ws.Frame {
			if i == 0 {
				return ws.NewFrame(ws.OpBinary, false, nil)
			}
			return ws.NewFrame(ws.OpContinuation, false, nil)
		}},
		{"a CONNECT byte by byte", false, func(i int) ws.Frame {
			return ws.NewBinaryFrame(connect[i%(len(connect)-1):][:1])
		}},
		{"an operation byte by byte", true, func(i int) ws.Frame {
			return ws.NewBinaryFrame([]byte{("SUB " + strings.Repeat("x", 4000))[i%4000]})
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			b := r.dial()
			b.t = t
			if tt.login {
				b.connect(map[string]any{"auth_token": "alice"})
			}
			var flood bytes.Buffer
			for i := range 2000 { // several minutes' worth at five a second
				testkit.Must(t, ws.WriteFrame(&flood, ws.MaskFrame(tt.frame(i))))
			}
			_, _ = b.conn.Write(flood.Bytes()) // the server may close during the write
			errs := b.expectClosedAfterPongs(1008)
			if len(errs) != 1 || errs[0] != "-ERR 'too many frames: at most 5 a second without an operation'" {
				t.Fatalf("got %q", errs)
			}
		})
	}
	testkit.Eventually(t, "all sockets are closed", func() bool { return r.gateway.Stats().Sockets == 0 })
}

// expectClosedAfterPongs is like expectClosed, but skips any pongs.
func (b *testClient) expectClosedAfterPongs(code ws.StatusCode) (errs []string) {
	b.t.Helper()
	for {
		line := b.readLine()
		switch {
		case strings.HasPrefix(line, "-ERR"):
			errs = append(errs, line)
		case line == "":
			if b.closeCode != code {
				b.t.Fatalf("closed with %d %q after %q, want %d", b.closeCode, b.closeReason, errs, code)
			}
			return errs
		}
	}
}

func TestOperationsDoNotCountTowardFrameLimit(t *testing.T) {
	t.Parallel()
	r := newFixture(t, withLimits(func(o *limit.Options) { o.Frames.Value = 5 }))
	b := r.login("alice")
	for range 100 {
		b.send("PING")
		b.expect("PONG")
	}
	// An operation in five fragments counts as four frames without an operation.
	for i, piece := range []string{"P", "IN", "", "G\r", "\n"} {
		op := ws.OpBinary
		if i > 0 {
			op = ws.OpContinuation
		}
		testkit.Must(t, ws.WriteFrame(b.conn, ws.MaskFrame(ws.NewFrame(op, i == 4, []byte(piece)))))
	}
	b.expect("PONG")
}

func TestDryRunFrameLimitAuditsWithoutClosing(t *testing.T) {
	t.Parallel()
	var o limit.Options
	o.Frames = limit.Rule{Value: 5, DryRun: true}
	r := newFixture(t, gateway.Options{Limits: o})
	b := r.login("alice")
	for range 100 {
		testkit.Must(t, ws.WriteFrame(b.conn, ws.MaskFrame(ws.NewPingFrame(nil))))
		if got := b.readLine(); got != "ws pong " {
			t.Fatalf("got %q", got)
		}
	}
	var hits int
	for _, rec := range r.auditRecords() {
		if rec.Limit == string(limit.Frames) && rec.DryRun && rec.User == "alice" {
			hits += rec.Count
		}
	}
	if hits == 0 {
		t.Fatal("the audit has no hit")
	}
}
