package app_test

import (
	"io"
	"net"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/internal/gateway"
	"github.com/statuswire/statuswire/internal/platform/limit"
)

// A rejected client may send more than the server reads. Closing the connection with unread
// data resets it, and many clients then lose the response.
func TestRejectionArrivesWhileClientIsStillSending(t *testing.T) {
	a := newApp(t, app.Options{Gateway: gateway.Options{
		TrustedProxies: loopback, Limits: limit.Options{ConnectionsPerAddress: limit.Rule{Value: 1}},
	}})
	start(t, a)
	tlsApp, _, _ := startTLSApp(t, app.Options{}) // start first, or the connection below times out
	from := strings.Replace(upgrade, "Host: x", "Host: x\r\nX-Forwarded-For: 192.0.2.9", 1)
	if got := readResponse(t, sendRaw(t, a, from)); got != "101" {
		t.Fatal(got)
	}

	for _, tt := range []struct{ name, request, want string }{
		{"connection limit", from, "429 Too Many Requests"},
		{"foreign origin", strings.Replace(upgrade, "Host: x", "Host: x\r\nOrigin: https://elsewhere.example", 1), "403 Forbidden"},
		{"no upgrade", "GET /ws HTTP/1.1\r\nHost: x\r\n\r\n", "426 Upgrade Required"},
		{"no HTTP", "HELLO\r\n\r\n", "400 Bad Request"},
		{"headers too large", "GET / HTTP/1.1\r\nHost: x\r\nCookie: " + strings.Repeat("a", 64<<10) + "\r\n\r\n", "431 Request Header"},
		{"unknown transfer encoding", "POST / HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: br\r\n\r\n", "501 Not Implemented"},
		{"events without a token", "GET /v1/conversations/c1/events HTTP/1.1\r\nHost: x\r\nX-Forwarded-For: 192.0.2.7\r\n\r\n", "401 Unauthorized"},
		{"a history without a token", "GET /v1/conversations/c1/history HTTP/1.1\r\nHost: x\r\nX-Forwarded-For: 192.0.2.8\r\n\r\n", "401 Unauthorized"},
		{"a socket that sends no frames", upgrade, "101 Switching Protocols"},
	} {
		t.Run(tt.name, func(t *testing.T) { expectResponseWithoutReset(t, sendRaw(t, a, tt.request+trailingData), tt.want) })
	}
	t.Run("plain HTTP on the TLS listener", func(t *testing.T) {
		expectResponseWithoutReset(t, sendPlaintext(t, tlsApp, healthRequest+trailingData), "400 Bad Request")
	})
}

// trailingData is larger than what the server reads along with a request.
var trailingData = strings.Repeat("and more ", 4<<10)

// expectResponseWithoutReset checks the status line, and that the response ends with EOF and
// not a reset.
func expectResponseWithoutReset(t *testing.T, conn net.Conn, want string) {
	t.Helper()
	got, err := io.ReadAll(conn)
	line, _, _ := strings.Cut(string(got), "\r\n")
	if !strings.Contains(line, want) || err != nil {
		t.Errorf("%q, %v, want %q", line, err, want)
	}
}
