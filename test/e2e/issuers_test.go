//go:build e2e

package e2e

import (
	"bufio"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/auth/jwk"
	"github.com/statuswire/statuswire/internal/testutil/jwktest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// tokenIssuerApp signs tokens for the clients of logins.mjs, and keeps the server's settings
// and keys in a directory.
type tokenIssuerApp struct {
	t   *testing.T
	dir string

	accepted, refused, lost atomic.Int64
	connected               chan struct{} // closed when the persistent clients are connected
}

func newTokenIssuerApp(t *testing.T, settings string) *tokenIssuerApp {
	t.Helper()
	a := &tokenIssuerApp{t: t, dir: t.TempDir(), connected: make(chan struct{})}
	a.write("statuswire.conf", []byte(settings))
	return a
}

func (a *tokenIssuerApp) path(name string) string { return filepath.Join(a.dir, name) }

// write replaces a file atomically.
func (a *tokenIssuerApp) write(name string, text []byte) {
	a.t.Helper()
	if err := os.WriteFile(a.path(".new"), text, 0o600); err != nil {
		a.t.Fatal(err)
	}
	if err := os.Rename(a.path(".new"), a.path(name)); err != nil {
		a.t.Fatal(err)
	}
}

// signWith makes the clients sign their next tokens with these keys, in rotation.
func (a *tokenIssuerApp) signWith(keys ...jwktest.Signer) {
	a.t.Helper()
	var all []map[string]any
	for _, s := range keys {
		entry := map[string]any{"issuer": string(s.Algorithm), "alg": string(s.Algorithm), "kid": s.ID}
		if secret, ok := s.Private.([]byte); ok {
			entry["key"] = string(secret)
		} else {
			der, err := x509.MarshalPKCS8PrivateKey(s.Private)
			if err != nil {
				a.t.Fatal(err)
			}
			entry["key"] = string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))
		}
		all = append(all, entry)
	}
	text, err := json.Marshal(all)
	if err != nil {
		a.t.Fatal(err)
	}
	a.write("signing.json", text)
}

// startClients starts logins.mjs.
func (a *tokenIssuerApp) startClients(s *statuswire, persistent, rate int, retry bool) {
	a.t.Helper()
	spec, err := json.Marshal(map[string]any{"servers": s.WS, "signing": a.path("signing.json"), "stay": persistent, "rate": rate, "patient": retry})
	if err != nil {
		a.t.Fatal(err)
	}
	startNode(a.t, a.read, "logins.mjs", string(spec))
}

func (a *tokenIssuerApp) read(from io.Reader) error {
	for lines := bufio.NewScanner(from); lines.Scan(); {
		var line struct{ Event, Error string }
		if err := json.Unmarshal(lines.Bytes(), &line); err != nil {
			return fmt.Errorf("%q: %w", lines.Text(), err)
		}
		switch line.Event {
		case "up":
			close(a.connected)
		case "in":
			a.accepted.Add(1)
		case "refused":
			a.refused.Add(1)
			a.t.Logf("refused: %s", line.Error)
		case "lost":
			a.lost.Add(1)
			a.t.Logf("lost: %s", line.Error)
		}
	}
	return nil
}

// waitForLogins waits for n more successful logins.
func (a *tokenIssuerApp) waitForLogins(n int64) {
	a.t.Helper()
	want := a.accepted.Load() + n
	testkit.Eventually(a.t, fmt.Sprintf("%d more logins", n), func() bool { return a.accepted.Load() >= want })
}

// signFreshToken returns a token for alice that is valid for an hour.
func signFreshToken(t *testing.T, s jwktest.Signer) string {
	t.Helper()
	return s.Sign(t, fmt.Sprintf(`{"iss":%q,"sub":"alice","exp":%d}`, s.Algorithm, time.Now().Add(time.Hour).Unix()), nil)
}

// TestTokenKeyRotationUnderLoad rotates a secret and a public key while 200 clients are
// connected and 20 more log in per second.
func TestTokenKeyRotationUnderLoad(t *testing.T) {
	t.Parallel()
	a := newTokenIssuerApp(t, `
token {
  issuers: [
    { issuer: "HS256", algorithms: ["HS256"], secret_files: ["new.secret", "old.secret"] }
    { issuer: "ES256", algorithms: ["ES256"], public_key_file: "app.pem" }
  ]
}
limits { connections_per_address: 1000 }
`)
	oldSecret, newSecret := jwktest.New(t, jwk.HS256, ""), jwktest.New(t, jwk.HS256, "")
	oldKey, newKey := jwktest.New(t, jwk.ES256, ""), jwktest.New(t, jwk.ES256, "")
	secret := func(s jwktest.Signer) []byte { return s.Private.([]byte) }
	a.write("new.secret", secret(oldSecret))
	a.write("old.secret", secret(oldSecret))
	a.write("app.pem", oldKey.PEM(t))
	a.signWith(oldSecret, oldKey)
	s := startStatuswire(t, "--config", a.path("statuswire.conf"))
	early := []string{signFreshToken(t, oldSecret), signFreshToken(t, oldKey)}
	for _, token := range early { // the server caches them as valid
		openRawClient(t, s).logIn(t, token, nil)
	}
	a.startClients(s, 200, 20, false)
	<-a.connected
	a.waitForLogins(20)

	change := func(files map[string][]byte) {
		t.Helper()
		want := strings.Count(s.Log(), "reloaded a token key file") + len(files)
		for name, text := range files {
			a.write(name, text)
		}
		testkit.Eventually(t, "the reload is logged", func() bool {
			return strings.Count(s.Log(), "reloaded a token key file") == want
		})
	}
	change(map[string][]byte{"new.secret": secret(newSecret), "app.pem": slices.Concat(oldKey.PEM(t), newKey.PEM(t))})
	a.waitForLogins(20)
	a.signWith(newSecret, newKey)
	a.waitForLogins(40) // no login with an old key is still in flight
	change(map[string][]byte{"old.secret": secret(newSecret), "app.pem": newKey.PEM(t)})
	a.waitForLogins(20)
	if a.refused.Load() > 0 || a.lost.Load() > 0 {
		t.Errorf("%d logins rejected and %d connections lost, of %d logins and 200 connections", a.refused.Load(), a.lost.Load(), a.accepted.Load())
	}
	for _, token := range append(early, signFreshToken(t, oldSecret), signFreshToken(t, oldKey)) {
		b := openRawClient(t, s)
		b.send(t, `CONNECT {"auth_token":"`+token+`"}`+"\r\nPING\r\n")
		if line := b.line(t); !strings.HasPrefix(line, "-ERR 'Authorization Violation: token has a wrong signature") {
			t.Errorf("token of a removed key: %q", line)
		}
	}
	for _, text := range []string{string(secret(oldSecret)), string(secret(newSecret)), early[0]} {
		if strings.Contains(s.Log(), text) {
			t.Error("the log shows a secret or a token")
		}
	}
}

// TestLoginsRecoverAfterJWKSOutage starts a server while its issuer is down, and later changes
// the issuer's key without notice.
func TestLoginsRecoverAfterJWKSOutage(t *testing.T) {
	t.Parallel()
	var set atomic.Pointer[[]byte]
	publish := func(s jwktest.Signer) {
		text := jwktest.Set(t, s.JWK(t))
		set.Store(&text)
	}
	issuer := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if text := set.Load(); text != nil {
			_, _ = w.Write(*text)
			return
		}
		http.Error(w, "not yet", http.StatusServiceUnavailable)
	}))
	defer issuer.Close()
	a := newTokenIssuerApp(t, fmt.Sprintf(`
token {
  issuers: [
    { issuer: "ES256", no_audience: true, algorithms: ["ES256"], jwks_url: "%s/keys", ca_file: "ca.pem", jwks_cooldown: "1s" }
  ]
}
`, issuer.URL))
	a.write("ca.pem", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: issuer.Certificate().Raw}))
	key, next := jwktest.New(t, jwk.ES256, "first"), jwktest.New(t, jwk.ES256, "second")
	a.signWith(key)
	s := startStatuswire(t, "--config", a.path("statuswire.conf"))

	stream := func(token string) *http.Response {
		t.Helper()
		res := getHistory(t, s, token)
		res.Body.Close()
		return res
	}
	if res := stream(signFreshToken(t, key)); res.StatusCode != http.StatusServiceUnavailable || res.Header.Get("Retry-After") == "" {
		t.Errorf("over HTTP: %s, Retry-After %q", res.Status, res.Header.Get("Retry-After"))
	}
	check := func() (string, error) {
		out, err := exec.Command(s.Bin, "check", "--connect", "--config", a.path("statuswire.conf")).CombinedOutput()
		return string(out), err
	}
	if out, err := check(); err == nil || !strings.Contains(out, `token issuer "ES256", jwks_url: HTTP status 503`) {
		t.Errorf("check --connect: %v\n%s", err, out)
	}
	a.startClients(s, 1, 0, true) // keeps retrying
	testkit.Eventually(t, "second try", func() bool { return strings.Count(s.Log(), "the token cannot be checked at the moment") > 2 })
	publish(key)
	<-a.connected
	if out, err := check(); err != nil || !strings.Contains(out, `1 keys: "first" for [ES256]`) {
		t.Errorf("check --connect: %v\n%s", err, out)
	}
	publish(next)
	testkit.Eventually(t, "login with the new key", func() bool { return stream(signFreshToken(t, next)).StatusCode == http.StatusNotFound })
	testkit.Eventually(t, "the old key is rejected", func() bool { return stream(signFreshToken(t, key)).StatusCode == http.StatusUnauthorized })
	if a.lost.Load() > 0 {
		t.Error("the connected client was closed")
	}
}
