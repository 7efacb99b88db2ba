//go:build compat

package compat

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/webhook"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// directoryRoute exists only with an external directory, so TestOptionalHTTPRoutesAreServed
// covers it.
const directoryRoute = "POST /v1/directory/changed"

// routeRequest is a line of testdata/routes.txt.
type routeRequest struct {
	caller string // nobody, user, service, backend (see backEndKey) or operator
	code   int
	// compare selects what must match the release's reply: "type" (the media type only, for a
	// body that depends on timing), "fields" (also the JSON fields) or "text" (the whole body).
	compare        string
	method, target string // as for node.request; in a DELETE, LINK stands for the link in the previous reply
	body           string // PREVIOUS stands for the previous reply, and "LINK" for its link
}

// The release and the current server get the same requests. A reply may have gained fields.
func TestReleasedHTTPRoutesAreServed(t *testing.T) {
	t.Parallel()
	requests := readRouteRequests(t)
	released, current := startRouteServer(t, latest.Binary(t)), startRouteServer(t, currentBinary(t))
	documented := released.documentedRoutes(t)
	for _, route := range missingFrom(append(requestedRoutes(documented, requests), directoryRoute), documented) {
		t.Errorf("testdata/routes.txt has no request for %s", route)
	}
	for _, route := range missingFrom(current.documentedRoutes(t), documented) {
		t.Errorf("%s is gone from the OpenAPI document", route)
	}
	for _, q := range requests {
		before := released.exchange(t, q)
		if before.code != q.code {
			t.Fatalf("%s %s: the release replies %d, want %d: %.300s", q.method, q.target, before.code, q.code, before.body)
		}
		q.checkReply(t, before, current.exchange(t, q))
	}
	// The OpenAPI document does not list HEAD and the CORS preflights.
	for _, q := range requests {
		for _, method := range []string{http.MethodHead, http.MethodOptions} {
			q := routeRequest{caller: q.caller, compare: "type", method: method, target: q.target}
			if before := released.exchange(t, q); before.code < http.StatusMultipleChoices {
				q.checkReply(t, before, current.exchange(t, q))
			}
		}
	}
}

// These routes need settings that conflict with some of the other routes.
func TestOptionalHTTPRoutesAreServed(t *testing.T) {
	t.Parallel()
	backEnd := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, `{"allowed":false}`) }))
	t.Cleanup(backEnd.Close)
	secret := "whsec_" + base64.StdEncoding.EncodeToString([]byte("a secret of at least thirty-two bytes"))
	settings := fmt.Sprintf("metrics: http\nadmin_http: http\ndirectory { kind: http, url: %q, secret_file: %q }\n", backEnd.URL, tempFile(t, "secret", secret))
	n := newNode(t).start(t, currentBinary(t), "--config", tempFile(t, "statuswire.conf", settings))
	n.call(t, 200, "", "GET /metrics", "")
	n.call(t, 200, n.builtInToken(t, "operator"), "GET /v1/admin/whoami", "")

	const change = `{"conversation":"c1"}`
	secrets, err := webhook.ParseSecrets([]byte(secret))
	testkit.Must(t, err)
	req := n.request(t, "", directoryRoute, change)
	secrets.Sign(req.Header, "change-1", time.Now(), []byte(change))
	if r := send(t, req); r.code != http.StatusNoContent {
		t.Errorf("%s: status %d, want 204: %s", directoryRoute, r.code, r.body)
	}
}

var routeLine = regexp.MustCompile(`^(nobody|user|service|backend|operator) +(\d{3}) (type|fields|text) +([A-Z]+) +(\S*/\S*) ?(.*)$`)

func readRouteRequests(t *testing.T) []routeRequest {
	var requests []routeRequest
	for line := range strings.SplitSeq(readFile(t, "testdata", "routes.txt"), "\n") {
		if m := routeLine.FindStringSubmatch(line); m != nil {
			code, _ := strconv.Atoi(m[2]) // three digits
			requests = append(requests, routeRequest{m[1], code, m[3], m[4], m[5], m[6]})
		} else if line != "" && line[0] != '#' {
			t.Fatalf("invalid request: %s", line)
		}
	}
	return requests
}

// requestedRoutes returns the routes that the requests match.
func requestedRoutes(routes []string, requests []routeRequest) []string {
	mux := http.NewServeMux()
	for _, route := range routes {
		mux.Handle(route, http.NotFoundHandler())
	}
	var matched []string
	for _, q := range requests {
		_, path, _ := strings.Cut(q.target, "/")
		_, route := mux.Handler(httptest.NewRequest(q.method, "/"+path, nil))
		matched = append(matched, route)
	}
	return matched
}

func (q routeRequest) checkReply(t *testing.T, before, now reply) {
	t.Helper()
	switch name := q.method + " " + q.target + " as " + q.caller; {
	case now.code != before.code || now.mediaType != before.mediaType:
		t.Errorf("%s: got %d %s, was %d %s: %.300s", name, now.code, now.mediaType, before.code, before.mediaType, now.body)
	case q.compare == "text" && now.body != before.body:
		t.Errorf("%s: got %q, was %q", name, now.body, before.body)
	case q.compare == "fields":
		if missing := missingFrom(replyFields(t, now), replyFields(t, before)); len(missing) > 0 {
			t.Errorf("%s: the reply lacks %q: %s", name, missing, now.body)
		}
	}
}

var arrayIndex = regexp.MustCompile(`\.\d+\b`)

// replyFields returns the path and type of each value in a JSON reply.
func replyFields(t *testing.T, r reply) []string {
	t.Helper()
	var fields []string
	for path, value := range flattenJSON(t, r.body) {
		fields = append(fields, fmt.Sprintf("%s %T", arrayIndex.ReplaceAllString(path, "[]"), value))
	}
	return fields
}

// routeServer is a server with the demo and the Phoenix endpoint enabled.
type routeServer struct {
	*node
	tokens   map[string]string // by caller
	previous reply
}

func startRouteServer(t *testing.T, bin string) *routeServer {
	n := newNode(t).start(t, bin, "--demo", "--config", tempFile(t, "statuswire.conf", freeListeners(bin)+"phoenix { enabled: true }\n"))
	return &routeServer{node: n, tokens: map[string]string{
		"user": n.token(t, "ann"), "service": n.builtInToken(t, "service"), "operator": n.builtInToken(t, "operator"), "backend": n.backEndKey(t),
	}}
}

// documentedRoutes returns "METHOD /path" for each operation of the server's OpenAPI document.
func (s *routeServer) documentedRoutes(t *testing.T) []string {
	var document struct {
		Paths map[string]map[string]json.RawMessage
	}
	testkit.Must(t, json.Unmarshal([]byte(s.call(t, 200, "", "GET /v1/openapi.json", "")), &document))
	var routes []string
	for path, operations := range document.Paths {
		for _, method := range []string{"GET", "PUT", "POST", "PATCH", "DELETE"} {
			if operations[strings.ToLower(method)] != nil {
				routes = append(routes, method+" "+path)
			}
		}
	}
	if !slices.Contains(routes, "GET /healthz") {
		t.Fatalf("found only the routes %q", routes)
	}
	return routes
}

func (s *routeServer) exchange(t *testing.T, q routeRequest) reply {
	t.Helper()
	token, body, header := s.tokens[q.caller], q.body, http.Header{}
	switch {
	case body == "PREVIOUS":
		body = s.previous.body
		header.Set("Content-Type", "application/octet-stream")
	case q.method == http.MethodDelete && strings.HasSuffix(q.target, "/LINK"):
		q.target = strings.TrimSuffix(q.target, "LINK") + s.previousLink(t)
	case strings.Contains(body, `"LINK"`):
		body = strings.Replace(body, "LINK", s.previousLink(t), 1)
	case q.code == http.StatusSwitchingProtocols:
		header.Set("Connection", "Upgrade")
		header.Set("Upgrade", "websocket")
		header.Set("Sec-WebSocket-Version", "13")
		header.Set("Sec-WebSocket-Key", base64.StdEncoding.EncodeToString(make([]byte, 16)))
		if token != "" {
			header.Set("Sec-WebSocket-Protocol", "phoenix, base64url.bearer.phx."+base64.RawStdEncoding.EncodeToString([]byte(token)))
		}
	}
	testkit.Poll(func() bool { // retries as node.call does
		req := s.request(t, token, q.method+" "+q.target, body)
		maps.Copy(req.Header, header)
		s.previous = send(t, req)
		return s.previous.code != http.StatusServiceUnavailable
	})
	return s.previous
}

func (s *routeServer) previousLink(t *testing.T) string {
	return fmt.Sprint(flattenJSON(t, s.previous.body)[".link"])
}
