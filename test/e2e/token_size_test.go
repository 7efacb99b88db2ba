//go:build e2e

package e2e

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/nats-io/nats.go"
)

// tokenOfSize signs a token of exactly size bytes.
func tokenOfSize(t *testing.T, secret []byte, size int) string {
	t.Helper()
	part := func(head string, pad int) string {
		return base64.RawURLEncoding.EncodeToString([]byte(head + `"` + strings.Repeat("x", pad) + `"}`))
	}
	claims := fmt.Sprintf(`{"sub":"alice","exp":%d,"pad":`, time.Now().Add(time.Hour).Unix())
	for headPad := range 4 { // base64 cannot have a length of 4n+1
		for pad := max(0, size*3/4-300); ; pad++ {
			signed := part(`{"alg":"HS256","pad":`, headPad) + "." + part(claims, pad)
			token := signed + "." + strings.Repeat("s", 43)
			if len(token) > size {
				break
			}
			if len(token) < size {
				continue
			}
			signature, err := jwt.SigningMethodHS256.Sign(signed, secret)
			if err != nil {
				t.Fatal(err)
			}
			return signed + "." + base64.RawURLEncoding.EncodeToString(signature)
		}
	}
	t.Fatalf("no token has %d bytes", size)
	return ""
}

// The embedded NATS server has its own control line limit, which must not reject tokens over
// 4,051 bytes that limits.control_line allows.
func TestTokenSizeLimitFollowsControlLine(t *testing.T) {
	t.Parallel()
	for _, size := range []int{4096, 16384, 65536} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			t.Parallel()
			s := startStatuswire(t, "--config", writeConfig(t, fmt.Sprintf("cookie: sw\nlimits { control_line: %d }\n", size)))
			s.run(t, "conversation", "create", "c1", "--owner", "alice")
			secret, err := os.ReadFile(filepath.Join(s.DataDir, "keys", "token.secret"))
			if err != nil {
				t.Fatal(err)
			}
			secret = []byte(strings.TrimSpace(string(secret)))
			tooLong := fmt.Sprintf("token too long: at most %d bytes are allowed", size)

			// The CONNECT line has about 200 bytes in addition to the token.
			connect := func(token string) error { return tryConnect(t, s, nats.Token(token)) }
			wantLogin(t, "CONNECT, below", connect(tokenOfSize(t, secret, size-400)), "")
			wantLogin(t, "CONNECT, at", connect(tokenOfSize(t, secret, size)), fmt.Sprintf("token too long: CONNECT may have at most %d bytes with it", size))
			wantLogin(t, "CONNECT, above", connect(tokenOfSize(t, secret, size+1)), fmt.Sprintf("token too long: CONNECT may have at most %d bytes with it", size))

			byCookie := func(token string) error {
				return tryConnect(t, s, nats.WebSocketConnectionHeaders(http.Header{"Cookie": {"sw=" + token}}))
			}
			byHeader := func(token string) error { return tryHistory(t, s, token) }
			byRequest := func(token string) error { return tryRenew(t, s, tokenOfSize(t, secret, 300), token) }
			for name, try := range map[string]func(string) error{"cookie": byCookie, "header": byHeader, "gateway.token": byRequest} {
				wantLogin(t, name+", below", try(tokenOfSize(t, secret, size-1)), "")
				wantLogin(t, name+", at", try(tokenOfSize(t, secret, size)), "")
				if name == "gateway.token" && size == 65536 {
					continue // the maximum payload, so the client itself rejects one more byte
				}
				wantLogin(t, name+", above", try(tokenOfSize(t, secret, size+1)), tooLong)
			}
		})
	}
}

func TestTokenOf16KBFitsByDefault(t *testing.T) {
	t.Parallel()
	secret := []byte(strings.Repeat("s", 40))
	s := startStatuswire(t, "--config", writeConfig(t, fmt.Sprintf("cookie: sw\nlinks: keep\ntoken { secret: %s }\n", secret)))
	s.run(t, "conversation", "create", "c1", "--owner", "alice")
	token := tokenOfSize(t, secret, 16<<10)
	wantLogin(t, "CONNECT", tryConnect(t, s, nats.Token(token)), "")
	wantLogin(t, "cookie", tryConnect(t, s, nats.WebSocketConnectionHeaders(http.Header{"Cookie": {"sw=" + token}})), "")
	wantLogin(t, "header", tryHistory(t, s, token), "")
	wantLogin(t, "gateway.token", tryRenew(t, s, tokenOfSize(t, secret, 300), token), "")
}

// wantLogin checks that a login succeeded if reason is empty, and otherwise failed with that
// reason.
func wantLogin(t *testing.T, what string, err error, reason string) {
	t.Helper()
	if reason == "" && err != nil || reason != "" && (err == nil || !strings.Contains(strings.ToLower(err.Error()), strings.ToLower(reason))) {
		t.Errorf("%s: got %v, want %q", what, err, reason)
	}
}

// tryConnect logs in over WebSocket and joins c1.
func tryConnect(t *testing.T, s *statuswire, option nats.Option) error {
	t.Helper()
	nc, err := nats.Connect(s.WS, option, nats.MaxReconnects(0), nats.Timeout(20*time.Second))
	if err != nil {
		return err
	}
	defer nc.Close()
	_, err = nc.Request("edge.c1.join", nil, 20*time.Second)
	return err
}

// tryRenew logs in with token and renews it with fresh.
func tryRenew(t *testing.T, s *statuswire, token, fresh string) error {
	t.Helper()
	nc, err := nats.Connect(s.WS, nats.Token(token), nats.MaxReconnects(0), nats.Timeout(20*time.Second))
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	m, err := nc.Request("gateway.token", []byte(fresh), 20*time.Second)
	if err != nil {
		return err
	}
	return replyError(m.Data)
}

// getHistory requests the history of c1 over HTTP.
func getHistory(t *testing.T, s *statuswire, token string) *http.Response {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, s.HTTP+"/v1/conversations/c1/history", nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Authorization", "Bearer "+token)
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	return res
}

// tryHistory requests the history over HTTP and returns the error, if any.
func tryHistory(t *testing.T, s *statuswire, token string) error {
	t.Helper()
	res := getHistory(t, s, token)
	defer res.Body.Close()
	if res.StatusCode == http.StatusOK {
		return nil
	}
	if res.StatusCode != http.StatusUnauthorized {
		return errors.New(res.Status)
	}
	var body json.RawMessage
	if err := json.NewDecoder(res.Body).Decode(&body); err != nil {
		return err
	}
	return replyError(body)
}

// replyError returns the error in a reply, or nil.
func replyError(body []byte) error {
	var reply struct {
		Error *struct {
			Code        int
			Description string
		}
	}
	if err := json.Unmarshal(body, &reply); err != nil {
		return err
	}
	if reply.Error == nil {
		return nil
	}
	if reply.Error.Code != http.StatusUnauthorized {
		return fmt.Errorf("not final: %d %s", reply.Error.Code, reply.Error.Description)
	}
	return errors.New(reply.Error.Description)
}
