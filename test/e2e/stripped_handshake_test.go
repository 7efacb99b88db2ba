//go:build e2e

package e2e

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestHandshakeStrippedByProxyGetsItsCause(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t, "--config", writeConfig(t, "phoenix { enabled: true }\nlimits { upgrades_per_address: 1000 }"))
	get := func(path, rest string) (int, string) {
		conn, err := net.Dial("tcp", strings.TrimPrefix(s.HTTP, "http://"))
		testkit.Must(t, err)
		defer conn.Close()
		testkit.Must(t, conn.SetDeadline(time.Now().Add(testkit.WaitLimit)))
		_, err = fmt.Fprintf(conn, "GET %s %sHost: 127.0.0.1:8080\r\n\r\n", path, rest)
		testkit.Must(t, err)
		res, err := http.ReadResponse(bufio.NewReader(conn), nil)
		testkit.Must(t, err)
		defer res.Body.Close()
		body, err := io.ReadAll(res.Body)
		testkit.Must(t, err)
		return res.StatusCode, string(body)
	}
	// nginx 1.22 sends these, with its default proxy_pass and with half of the remedy.
	const browser = "Origin: https://status.example.com\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n"
	requests := 0
	for range 10 {
		for _, hop := range []string{
			"HTTP/1.0\r\nConnection: close\r\n",
			"HTTP/1.1\r\nConnection: close\r\n",
			"HTTP/1.1\r\nUpgrade: websocket\r\nConnection: close\r\n",
			"HTTP/1.0\r\nUpgrade: websocket\r\nConnection: upgrade\r\n",
		} {
			for _, path := range []string{"/", "/ws", "/socket/websocket"} {
				requests++
				if code, body := get(path, hop+browser); code < 400 || !strings.Contains(body, "a proxy must use HTTP/1.1") || !strings.Contains(body, "bad_handshake") {
					t.Fatalf("%s %q: got %d %.200s", path, hop, code, body)
				}
			}
		}
	}
	if code, body := get("/", "HTTP/1.0\r\nConnection: close\r\n"); code != http.StatusOK || !strings.Contains(body, "<html") {
		t.Errorf("the page behind that proxy: got %d %.200s", code, body)
	}
	testkit.Must(t, s.Stop())
	if n := strings.Count(s.Log(), "a proxy has stripped it"); n == 0 || n >= requests {
		t.Errorf("%d log lines for %d handshakes, want a few", n, requests)
	}
}
