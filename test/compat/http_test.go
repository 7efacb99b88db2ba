//go:build compat

package compat

import (
	"cmp"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

var httpClient = &http.Client{
	Timeout:       testkit.WaitLimit,
	CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
}

// reply is an HTTP response.
type reply struct {
	code            int
	mediaType, body string
}

// request returns a request to the node. route is "METHOD /path" for the public listener, and
// "METHOD admin/path" or "METHOD metrics/path" for the others.
func (n *node) request(t *testing.T, token, route, body string) *http.Request {
	t.Helper()
	method, target, _ := strings.Cut(route, " ")
	listener, path, _ := strings.Cut(target, "/")
	base, ok := flattenJSON(t, readFile(t, n.dir, "endpoints.json"))["."+cmp.Or(listener, "http")].(string)
	if !ok {
		t.Fatalf("%s: endpoints.json lacks the listener", route)
	}
	req, err := http.NewRequestWithContext(t.Context(), method, strings.TrimSuffix(base, "/metrics")+"/"+path, strings.NewReader(body))
	testkit.Must(t, err)
	req.Close = true // another process may serve the address next
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	if body != "" {
		req.Header.Set("Content-Type", "application/json")
	}
	return req
}

// send returns the reply to a request, without the body of a WebSocket or an SSE stream.
func send(t *testing.T, req *http.Request) reply {
	t.Helper()
	res, err := httpClient.Do(req)
	testkit.Must(t, err)
	defer res.Body.Close()
	r := reply{code: res.StatusCode}
	r.mediaType, _, _ = strings.Cut(res.Header.Get("Content-Type"), ";")
	if r.code != http.StatusSwitchingProtocols && r.mediaType != "text/event-stream" {
		body, err := io.ReadAll(res.Body)
		testkit.Must(t, err)
		r.body = string(body)
	}
	return r
}

// call sends a request, requires the status code, and returns the body of the reply. Like
// any client it retries after 503, which a server sends while it loads its runs.
func (n *node) call(t *testing.T, code int, token, route, body string) string {
	t.Helper()
	var r reply
	testkit.Poll(func() bool {
		r = send(t, n.request(t, token, route, body))
		return r.code != http.StatusServiceUnavailable
	})
	if r.code != code {
		t.Fatalf("%s %s: status %d, want %d: %s", route, body, r.code, code, r.body)
	}
	return r.body
}

// builtInToken returns the bearer token of the built-in key "service" or "operator".
func (n *node) builtInToken(t *testing.T, key string) string {
	t.Helper()
	return strings.TrimSpace(readFile(t, n.dir, "keys", key+".token"))
}
