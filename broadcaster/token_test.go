package broadcaster_test

import (
	"encoding/base64"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/status"
)

func TestServerAcceptsSignedTokens(t *testing.T) {
	t.Parallel()
	s := startServer(app.Options{})
	t.Cleanup(s.stop)
	for _, tt := range []struct {
		secret string
		user   status.UserID
		want   int
	}{
		{"\ufeff" + s.tokenSecret() + "\r\n", "ann", http.StatusOK},
		{s.tokenSecret(), "eve", http.StatusNotFound},
		{s.tokenSecret() + "x", "ann", http.StatusUnauthorized},
	} {
		request := get(http.NewRequest(http.MethodGet, s.app.Endpoints().HTTP+"/v1/conversations/c1/history", nil))
		request.Header.Set("Authorization", "Bearer "+get(broadcaster.SignToken(tt.secret, tt.user, broadcaster.TokenOptions{})))
		response := get(http.DefaultClient.Do(request))
		response.Body.Close()
		if response.StatusCode != tt.want {
			t.Errorf("%s got %d, want %d", tt.user, response.StatusCode, tt.want)
		}
	}
}

func TestServerAndSignTokenReadSecretAlike(t *testing.T) {
	t.Parallel()
	inline, inFile := "\ufeff"+strings.Repeat("a", 32)+"\n", " "+strings.Repeat("b", 32)+"\r\n"
	file := filepath.Join(t.TempDir(), "secret")
	exitOn(os.WriteFile(file, []byte(inFile), 0o600))
	var opts app.Options
	opts.Token.Issuers = []app.Issuer{{Algorithms: []app.Algorithm{"HS256"}, Secret: []byte(inline), SecretFiles: []string{file}}}
	s := startServer(opts)
	t.Cleanup(s.stop)
	for _, secret := range []string{inline, inFile} {
		request := get(http.NewRequest(http.MethodGet, s.app.Endpoints().HTTP+"/v1/conversations/c1/history", nil))
		request.Header.Set("Authorization", "Bearer "+get(broadcaster.SignToken(secret, "ann", broadcaster.TokenOptions{})))
		response := get(http.DefaultClient.Do(request))
		response.Body.Close()
		if response.StatusCode != http.StatusOK {
			t.Errorf("the secret %q: got %d", secret, response.StatusCode)
		}
	}
}

func TestSignTokenOptions(t *testing.T) {
	t.Parallel()
	secret, claims := strings.Repeat("s", 32), jwt.MapClaims{}
	opts := broadcaster.TokenOptions{ExpiresIn: time.Minute, Issuer: "shop", Audience: "statuswire", Claims: map[string]any{"sub": "root", "exp": 1, "plan": "pro"}}
	_, err := jwt.ParseWithClaims(get(broadcaster.SignToken(secret, "ann", opts)), claims, func(*jwt.Token) (any, error) { return []byte(secret), nil }, jwt.WithoutClaimsValidation())
	if err != nil || claims["sub"] != "ann" || claims["iss"] != "shop" || claims["aud"] != "statuswire" || claims["plan"] != "pro" || claims["exp"].(float64)-claims["iat"].(float64) != 60 {
		t.Errorf("got %v, %v", claims, err)
	}
	for name, err := range map[string]error{
		"a short secret": errorOnly(broadcaster.SignToken(secret[1:]+"\n", "ann", broadcaster.TokenOptions{})),
		"no user":        errorOnly(broadcaster.SignToken(secret, "", broadcaster.TokenOptions{})),
		"no unit":        errorOnly(broadcaster.SignToken(secret, "ann", broadcaster.TokenOptions{ExpiresIn: 3600})),
	} {
		if err == nil || strings.Contains(err.Error(), "sss") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestSignTokenSignsTheConversations(t *testing.T) {
	t.Parallel()
	const secret = "0123456789abcdef0123456789abcdef"
	sign := func(entries ...string) (string, error) {
		return broadcaster.SignToken(secret, "alice", broadcaster.TokenOptions{Conversations: func(status.UserID) []string { return entries }})
	}
	for want, entries := range map[string][]string{`["alice-*","c1"]`: {"alice-*", "c1"}, `[]`: nil} {
		token, err := sign(entries...)
		if err != nil {
			t.Fatal(err)
		}
		claims, err := base64.RawURLEncoding.DecodeString(strings.Split(token, ".")[1])
		if err != nil || !strings.Contains(string(claims), `"conversations":`+want) {
			t.Errorf("%q: got the claims %s, error %v", entries, claims, err)
		}
	}
	if _, err := sign("alice@example.com-*"); err == nil || !strings.Contains(err.Error(), "Conversations") {
		t.Errorf("an invalid prefix: got %v", err)
	}
}
