package gateway_test

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/gobwas/ws"

	"github.com/statuswire/statuswire/internal/gateway"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// openWithCookie upgrades with the token in the cookie "session".
func (r *fixture) openWithCookie(token string) *testClient {
	r.t.Helper()
	conn, in, _, err := ws.Dialer{Header: ws.HandshakeHeaderString("Cookie: session=" + token + "\r\n")}.Dial(r.t.Context(), r.url)
	testkit.Must(r.t, err)
	if in == nil {
		in = bufio.NewReader(conn)
	}
	b := &testClient{t: r.t, conn: conn, in: in, autoPong: true}
	r.t.Cleanup(func() { _ = conn.Close() })
	b.expect("INFO {")
	return b
}

// Any token within the configured limit must fit the callout connection's control line, even
// after JSON escaping.
func TestMaximumLengthTokenFitsCalloutConnection(t *testing.T) {
	t.Parallel()
	for _, maxBytes := range []int{512, 4096, gateway.MaxLineBytes} {
		t.Run(fmt.Sprint(maxBytes), func(t *testing.T) {
			r := newFixture(t, gateway.Options{MaxControlLineBytes: maxBytes, TokenCookie: "session"})
			// JSON escaping makes this name six times as long. It is sent along with the
			// longest token.
			name := strings.Repeat("\x01", 3000)
			line := func(pad int) string {
				connect, err := json.Marshal(map[string]string{"auth_token": "alice/" + strings.Repeat("x", pad)})
				testkit.Must(t, err)
				return "CONNECT " + string(connect)
			}
			exact := maxBytes - (len(line(0)) - len("CONNECT "))
			b := r.dial()
			b.send(line(exact), "PING")
			b.expect("PONG")
			b = r.dial()
			b.send(line(exact+1), "PING")
			want := fmt.Sprintf("-ERR 'Authorization Violation: token too long: CONNECT may have at most %d bytes with it'", maxBytes)
			if errs := b.expectClosed(1008); len(errs) != 1 || errs[0] != want {
				t.Errorf("got %q, want %q", errs, want)
			}

			b = r.openWithCookie("alice/" + strings.Repeat("x", maxBytes-len("alice/")))
			extra := map[string]any{}
			if maxBytes > 20_000 {
				extra["name"], extra["lang"], extra["version"] = name, name, name
			}
			b.connect(extra)
			b = r.openWithCookie("alice/" + strings.Repeat("x", maxBytes+1-len("alice/")))
			b.send("CONNECT {}", "PING")
			want = fmt.Sprintf("-ERR 'Authorization Violation: token too long: at most %d bytes are allowed'", maxBytes)
			if errs := b.expectClosed(1008); len(errs) != 1 || errs[0] != want {
				t.Errorf("got %q, want %q", errs, want)
			}

			// Quotes and backslashes take two bytes in JSON.
			for _, pad := range []string{`"`, `\`, "é"} {
				token := "alice/" + strings.Repeat(pad, (maxBytes-len("alice/"))/len(pad))
				if got := r.get("c1/history", bearer(token)).StatusCode; got == http.StatusUnauthorized || got >= 500 {
					t.Errorf("a token of %q: %d", pad, got)
				}
			}
			if got := r.get("c1/history", bearer("alice/"+strings.Repeat("x", maxBytes))).StatusCode; got != http.StatusUnauthorized {
				t.Errorf("oversized token in the header: %d", got)
			}
		})
	}
}

func TestTokenRefreshIsExemptFromPayloadLimit(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{MaxPayloadBytes: 100})
	b := r.login("alice")
	b.sub("_INBOX.>", "1")
	refresh := func(size int, want string) {
		t.Helper()
		token := "alice/" + strings.Repeat("x", size-len("alice/"))
		b.send(fmt.Sprintf("PUB gateway.token _INBOX.1 %d", size), token)
		if got := b.expectMsg("_INBOX.1 1 "); !strings.Contains(got, want) {
			t.Fatalf("%d bytes: got %s, want %s", size, got, want)
		}
	}
	refresh(101, `"expires"`)
	refresh(4096, `"expires"`)
	b.send("PUB gateway.subscriptions 101")
	if errs := b.expectClosed(1009); len(errs) != 1 || errs[0] != "-ERR 'Maximum Payload Violation: at most 100 bytes'" {
		t.Fatalf("got %q", errs)
	}
}

func TestTokenRefreshRejectsOversizedOrMalformedToken(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{MaxControlLineBytes: 4096})
	b := r.login("alice")
	b.sub("_INBOX.>", "1")
	for token, want := range map[string]string{
		strings.Repeat("x", 4097): `{"error":{"code":401,"err_code":20201,"description":"token too long: at most 4096 bytes are allowed","reason":"token_too_long"}}`,
		"alice/\x00":              `{"error":{"code":401,"err_code":20201,"description":"token malformed: it has control characters, or bytes that are not UTF-8","reason":"token_malformed"}}`,
		"alice/\xff":              `{"error":{"code":401,"err_code":20201,"description":"token malformed: it has control characters, or bytes that are not UTF-8","reason":"token_malformed"}}`,
	} {
		b.send(fmt.Sprintf("PUB gateway.token _INBOX.1 %d", len(token)), token)
		if got := b.expectMsg("_INBOX.1 1 "); !strings.HasSuffix(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	b.send("PING")
	b.expect("PONG")
	if got := r.callout.count(); got != 1 {
		t.Errorf("%d callouts", got)
	}
}
