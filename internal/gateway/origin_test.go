package gateway_test

import (
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/gateway"
)

// tryOrigin requests a WebSocket and an SSE stream with the given headers. It reports whether
// each passed the origin check, and whether the socket could log in with the cookie.
func (r *fixture) tryOrigin(lines ...string) (socket, stream, loggedIn bool) {
	r.t.Helper()
	resp, _, conn, in := r.handshake(append([]string{"GET /ws HTTP/1.1", "Host: app.example.com", "Upgrade: websocket", "Connection: Upgrade",
		"Sec-WebSocket-Version: 13", exampleKey, "Cookie: app=alice"}, lines...)...)
	if socket = resp.StatusCode == 101; socket {
		b := &testClient{t: r.t, conn: conn, in: in, autoPong: true}
		b.expect("INFO {")
		b.send("CONNECT {}", "PING")
		loggedIn = strings.HasPrefix(b.nextNonPing(), "PONG")
	}
	_ = conn.Close()
	resp, _, _, _ = r.handshake(append([]string{"GET /v1/conversations/c.1/events HTTP/1.1", "Host: app.example.com"}, lines...)...)
	return socket, resp.StatusCode != 403, loggedIn
}

func TestOriginCheckAppliesToSocketsAndRequests(t *testing.T) {
	t.Parallel()
	const own = "Origin: https://app.example.com"
	tls := "X-Forwarded-Proto: https"
	for _, tt := range []struct {
		name    string
		trusted bool
		origins []string
		cookie  string
		lines   []string
		allowed bool
	}{
		{"same origin behind a TLS proxy", true, nil, "app", []string{own, tls}, true},
		{"same origin with the default port", true, nil, "app", []string{"Origin: https://app.example.com:443", tls}, true},
		{"same origin over HTTP", false, nil, "app", []string{"Origin: http://app.example.com"}, true},
		{"http origin on an https server", true, nil, "app", []string{"Origin: http://app.example.com", tls}, false},
		{"https origin on an http server", false, nil, "app", []string{own}, false},
		{"scheme from an untrusted proxy is ignored", false, nil, "app", []string{own, tls}, false},
		{"two scheme headers are ignored", true, nil, "app", []string{own, tls, "X-Forwarded-Proto: http"}, false},
		{"a list of schemes is ignored", true, nil, "app", []string{own, "X-Forwarded-Proto: https, http"}, false},
		{"same host, different port", true, nil, "app", []string{"Origin: https://app.example.com:8443", tls}, false},
		{"non-HTTP scheme", true, nil, "app", []string{"Origin: chrome-extension://app.example.com", tls}, false},
		{"a named origin", false, []string{"https://app.example.com"}, "app", []string{own}, true},
		{"null is not same origin", true, nil, "app", []string{"Origin: null", tls}, false},
		{"wildcard does not match null", false, []string{"*"}, "", []string{"Origin: null"}, false},
		{"null when listed", false, []string{"null"}, "", []string{"Origin: null"}, true},
		{"every page", false, []string{"*"}, "", []string{"Origin: https://evil.example"}, true},
		{"null does not match other origins", false, []string{"null"}, "", []string{"Origin: https://evil.example"}, false},
		{"two origins", false, []string{"*"}, "", []string{own, own}, false},
		{"malformed origin", false, []string{"*"}, "", []string{"Origin: evil"}, false},
		{"no browser", false, nil, "app", nil, true},
		{"cross-site image", false, nil, "app", []string{"Sec-Fetch-Site: cross-site"}, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			opts := gateway.Options{AllowedOrigins: tt.origins, TokenCookie: tt.cookie}
			if tt.trusted {
				opts.TrustedProxies = loopback
			}
			r := newFixture(t, opts)
			socket, stream, loggedIn := r.tryOrigin(tt.lines...)
			if socket != tt.allowed || stream != tt.allowed {
				t.Errorf("socket: %v, stream: %v, want both %v", socket, stream, tt.allowed)
			}
			if loggedIn != (tt.allowed && tt.cookie != "") {
				t.Errorf("logged in with the cookie: %v", loggedIn)
			}
		})
	}
}

func TestTokenCookieConflictsWithWildcardAndNullOrigins(t *testing.T) {
	t.Parallel()
	for _, origin := range []string{"*", "null"} {
		o := gateway.Options{AllowedOrigins: []string{"https://app.example.com", origin}, TokenCookie: "app"}
		if err := o.Validate(); err == nil || !strings.Contains(err.Error(), "visitor's cookie") {
			t.Errorf("%q: %v", origin, err)
		}
		o.TokenCookie = ""
		if err := o.Validate(); err != nil {
			t.Errorf("%q without a cookie: %v", origin, err)
		}
	}
}

func TestOriginSchemeMismatchLogsHint(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.tryOrigin("Origin: https://app.example.com")
	if !strings.Contains(r.log.String(), "configure the proxy to send X-Forwarded-Proto") {
		t.Errorf("no hint in\n%s", r.log)
	}
	before := strings.Count(r.log.String(), "X-Forwarded-Proto")
	r.tryOrigin("Origin: https://evil.example")
	if strings.Count(r.log.String(), "X-Forwarded-Proto") != before {
		t.Error("a hint for a foreign page")
	}
}
