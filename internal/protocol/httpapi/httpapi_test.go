package httpapi_test

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/httpapi"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestRouterMatchesMethodAndPath(t *testing.T) {
	t.Parallel()
	router := &httpapi.Router{}
	for _, method := range []string{"GET", "PUT", "OPTIONS"} {
		router.Handle(method+" /users/{user}/block", func(r *httpapi.Request) error { return r.Reply(200, method+" "+r.PathValue("user")) })
	}
	for _, tt := range []struct {
		request string
		code    int
		part    string
	}{
		{"GET /users/alice/block", 200, `"GET alice"`},
		{"PUT /users/a%2Fb/block", 200, `"PUT a/b"`},
		{"GET /users/../block", 200, `"GET .."`},
		{"GET /users//block", 404, `"code":404`},
		{"GET /users/alice/block/", 404, `"code":404`},
		{"GET /users/%FF/block", 400, "UTF-8"},
		{"POST /users/alice/block", 405, `use GET or PUT"`},
	} {
		method, path, _ := strings.Cut(tt.request, " ")
		w := httptest.NewRecorder()
		router.ServeHTTP(w, httptest.NewRequest(method, path, nil))
		if w.Code != tt.code || !strings.Contains(w.Body.String(), tt.part) || tt.code == 405 && w.Header().Get("Allow") != "GET, PUT, OPTIONS" {
			t.Errorf("%s: got %d %v %s, want %d with %s", tt.request, w.Code, w.Header(), w.Body, tt.code, tt.part)
		}
	}
}

func TestErrorSetsStatusAndHeaders(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		err              error
		code             int
		retryAfter, part string
	}{
		{status.ErrBadRequest, 400, "", `"code":400`},
		{status.ErrUnauthorized, 401, "", `"code":401`},
		{httpapi.FromNATS(status.ErrUnknownConversation), 404, "", `"code":404,"err_code":20002`},
		{fmt.Errorf("wrapped: %w", status.ErrUnavailable), 503, "1", `"reason":"unavailable"`},
		{&httpapi.Error{Err: status.ErrLimited, RetryAfter: 7, Fields: `,"line":3`}, 429, "7", `"reason":"limited","line":3}}`},
		{errors.New("secret"), 503, "1", "retry"},
	} {
		w := httptest.NewRecorder()
		httpapi.Handler(func(r *httpapi.Request) error {
			r.Authenticated = true
			return tt.err
		}).ServeHTTP(w, httptest.NewRequest("GET", "/", nil))
		h, body, unauthorized := w.Header(), w.Body.String(), tt.code == 401
		if w.Code != tt.code || h.Get("Retry-After") != tt.retryAfter || !strings.Contains(body, tt.part) || strings.Contains(body, "secret") ||
			(h.Get("WWW-Authenticate") != "") != unauthorized || (h.Get("Connection") == "close") != unauthorized {
			t.Errorf("%v: got %d %v %s", tt.err, w.Code, h, body)
		}
	}
}

// sendToBodyReader sends a PUT, given from its second header on, to a handler that reads at most
// 16 bytes.
func sendToBodyReader(t *testing.T, timeout time.Duration, rest string) *http.Response {
	t.Helper()
	server := httptest.NewServer(httpapi.Handler(func(r *httpapi.Request) error {
		r.Timeout = timeout
		_, err := r.ReadBody(16)
		return err
	}))
	defer server.Close()
	conn, err := net.Dial("tcp", server.Listener.Addr().String())
	testkit.Must(t, err)
	defer conn.Close()
	testkit.Must(t, conn.SetDeadline(time.Now().Add(2*time.Minute)))
	_, err = io.WriteString(conn, "PUT / HTTP/1.1\r\nHost: localhost\r\n"+rest)
	testkit.Must(t, err)
	res, err := http.ReadResponse(bufio.NewReader(conn), nil)
	testkit.Must(t, err)
	return res
}

func TestReadBodyRejectsBadBodiesBeforeTheyEnd(t *testing.T) {
	t.Parallel()
	for rest, want := range map[string]int{
		"Content-Length: 1000000000\r\n\r\n":                                 413,
		"Transfer-Encoding: chunked\r\n\r\n20\r\n" + strings.Repeat("x", 32): 413,
		"Transfer-Encoding: chunked\r\n\r\nzz\r\n":                           400,
		"Content-Length: 10\r\n\r\n{":                                        408,
		"Content-Length: 10\r\nContent-Encoding: gzip\r\n\r\n":               415,
	} {
		if res := sendToBodyReader(t, 200*time.Millisecond, rest); res.StatusCode != want || !res.Close {
			t.Errorf("%q: got %s, close %t; want %d and a closed connection", rest, res.Status, res.Close, want)
		}
	}
}

func TestErrorReachesClientThatReadsAfterSending(t *testing.T) {
	t.Parallel()
	const size = 16 << 20
	if res := sendToBodyReader(t, time.Hour, fmt.Sprintf("Content-Length: %d\r\n\r\n%s", size, make([]byte, size))); res.StatusCode != 413 {
		t.Errorf("got %s, want 413", res.Status)
	}
}

func TestBearerTokenReadsAuthorizationHeader(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		headers []string
		want    string
	}{
		{nil, `"" false <nil>`},
		{[]string{"Basic YTpi"}, `"" false <nil>`},
		{[]string{"Bearer"}, `"" true <nil>`},
		{[]string{"bearer  \ufeffabc "}, `"abc" true <nil>`},
		{[]string{"Bearer a", "Bearer a"}, `"a" true ` + httpapi.ErrRepeatedAuthorization.Error()},
	} {
		token, ok, err := httpapi.BearerToken(&http.Request{Header: http.Header{"Authorization": tt.headers}})
		if got := fmt.Sprintf("%q %t %v", token, ok, err); got != tt.want {
			t.Errorf("%q: got %s, want %s", tt.headers, got, tt.want)
		}
	}
}

func FuzzParseQuery(f *testing.F) {
	for _, seed := range []string{"", "a=1&b=", "a=1&a=2", "c=1", "a=%", "a=1;b=2", "a=%FF"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, raw string) {
		q, err := httpapi.ParseQuery(raw, "a", "b")
		if err != nil {
			if !errors.Is(err, status.ErrBadRequest) || len(err.Error()) > 400 {
				t.Fatalf("%q: the error is %v", raw, err)
			}
			return
		}
		values, _ := url.ParseQuery(raw)
		for name, v := range values {
			if name != "a" && name != "b" || len(v) != 1 || q[name] != v[0] {
				t.Fatalf("%q was parsed as %q", raw, q)
			}
		}
	})
}

func TestOnlyLenientBoolAcceptsDigits(t *testing.T) {
	t.Parallel()
	q := httpapi.Query{"word": "false", "digit": "0"}
	got := fmt.Sprint(q.Bool("absent", true)) + ", " + fmt.Sprint(q.Bool("word", true)) + ", " + fmt.Sprint(q.LenientBool("digit", true))
	if _, err := q.Bool("digit", true); err == nil || got != "true <nil>, false <nil>, false <nil>" {
		t.Errorf("got %s, and the error %v for a digit", got, err)
	}
}
