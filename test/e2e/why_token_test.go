//go:build e2e

package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/nats-io/nats.go"
)

func TestTokensWithDefaultSettings(t *testing.T) {
	t.Parallel()
	secret := strings.Repeat("s", 40)
	s := startStatuswire(t, "--config", writeConfig(t, "token { secret: "+secret+", audience: [web, mobile] }\n"))
	s.run(t, "conversation", "create", "c1", "--owner", "alice")
	sign := func(claim string, value any) string {
		claims := jwt.MapClaims{"sub": "alice", "aud": "web", "exp": time.Now().Add(time.Hour).Unix()}
		claims[claim] = value
		token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(secret))
		if err != nil {
			t.Fatal(err)
		}
		return token
	}
	good := sign("nbf", nil)

	t.Run("logins", func(t *testing.T) {
		for name, token := range map[string]string{"nbf null": good, "line break": good + "\r\n", "iat ahead": sign("iat", time.Now().Unix()+20)} {
			wantLogin(t, name, tryConnect(t, s, nats.Token(token)), "")
			wantLogin(t, name+", renewal", tryRenew(t, s, good, token), "")
		}
	})

	t.Run("why", func(t *testing.T) {
		s.run(t, "token", "revoke", "--jti", "stolen")
		for token, wants := range map[string][]string{
			good: {"allowed", `sub is "alice"`},
			good[:len(good)-43] + strings.Repeat("A", 43): {"wrong signature"},
			sign("aud", "other"):                          {"wrong audience", `aud is "other"; the settings accept ["web" "mobile"]`},
			sign("exp", 1e9):                              {"token expired", "2001-09-09"},
			sign("jti", "stolen"):                         {"revoked"},
			"opaque":                                      {"token malformed"},
		} {
			out := s.run(t, "why", "--token", token)
			for _, want := range wants {
				if !strings.Contains(out, want) || strings.Contains(out, token) {
					t.Errorf("want %q, and not the token, in\n%s", want, out)
				}
			}
		}
		saved := "\ufeffBearer " + good + "\r\n\r\n"
		file := filepath.Join(t.TempDir(), "token.txt")
		if err := os.WriteFile(file, []byte(saved), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, source := range [][]string{{"--token", "-"}, {"--token-file", file}} {
			if r := s.command(t, saved, append([]string{"why", "--subject", "status.c1.engine"}, source...)...); !strings.Contains(r.out, `"alice" owns "c1"`) {
				t.Errorf("%s: %+v", source[0], r)
			}
		}
		if strings.Contains(s.Log(), good[len(good)-20:]) {
			t.Error("the token is in the log")
		}
	})
}
