//go:build e2e

package e2e

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/golang-jwt/jwt/v5"
	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// claimToken returns a token of alice for the conversations.
func claimToken(t *testing.T, s *statuswire, conversations ...string) string {
	t.Helper()
	return signedToken(t, s, jwt.MapClaims{"sub": "alice", "conversations": conversations})
}

func builtInToken(t *testing.T, s *statuswire, name string) string {
	t.Helper()
	token, err := keys.ReadToken(keys.Dir(s.DataDir), name)
	testkit.Must(t, err)
	return token
}

// send makes a request such as "GET /v1/latest", and returns the status code and the body.
func (s *statuswire) send(t *testing.T, token, request, body string) (int, string) {
	t.Helper()
	method, path, _ := strings.Cut(request, " ")
	req, err := http.NewRequestWithContext(t.Context(), method, s.HTTP+path, strings.NewReader(body))
	testkit.Must(t, err)
	req.Header.Set("Authorization", "Bearer "+token)
	res, err := s.client().Do(req)
	testkit.Must(t, err)
	defer res.Body.Close()
	reply, err := io.ReadAll(res.Body)
	testkit.Must(t, err)
	return res.StatusCode, string(reply)
}

func (s *statuswire) wantReply(t *testing.T, token, request, body string, code int, parts ...string) {
	t.Helper()
	got, reply := s.send(t, token, request, body)
	if got != code {
		t.Fatalf("%s: got %d %s, want %d", request, got, reply, code)
	}
	wantContains(t, request, reply, parts...)
}

// claimClient is an unmodified NATS client that keeps the server's errors.
type claimClient struct {
	*nats.Conn
	errors chan error
}

func connectWithClaim(t *testing.T, s *statuswire, token string, opts ...nats.Option) claimClient {
	t.Helper()
	c := claimClient{errors: make(chan error, 1000)}
	onError := nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) { c.errors <- err })
	var err error
	c.Conn, err = nats.Connect(s.WS, append(opts, nats.Token(token), nats.Timeout(testkit.WaitLimit), nats.NoReconnect(), onError)...)
	testkit.Must(t, err)
	t.Cleanup(c.Close)
	return c
}

func (c claimClient) follow(t *testing.T, subject string) *nats.Subscription {
	t.Helper()
	sub, err := c.SubscribeSync(subject)
	testkit.Must(t, err)
	testkit.Must(t, c.FlushTimeout(testkit.WaitLimit))
	return sub
}

func (c claimClient) followLatest(t *testing.T) latestFeed {
	t.Helper()
	f := latestFeed{t, make(chan string, 1000)}
	_, err := c.Subscribe("latest.@me", func(m *nats.Msg) { f.add(m.Data) })
	testkit.Must(t, err)
	return f
}

func (c claimClient) renew(t *testing.T, token string) {
	t.Helper()
	reply, err := c.Request("gateway.token", []byte(token), testkit.WaitLimit)
	testkit.Must(t, err)
	wantContains(t, "the renewal", string(reply.Data), "expires")
}

func nextText(t *testing.T, sub *nats.Subscription) string {
	t.Helper()
	m, err := sub.NextMsg(testkit.WaitLimit)
	testkit.Must(t, err)
	return statusText(m.Data)
}
