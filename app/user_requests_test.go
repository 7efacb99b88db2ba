//go:build integration

package app_test

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// rawHTTP is one connection to the public listener.
type rawHTTP struct {
	conn net.Conn
	in   *bufio.Reader
}

func dialHTTP(t *testing.T, s runsServer) rawHTTP {
	t.Helper()
	conn, err := net.Dial("tcp", strings.TrimPrefix(s.app.Endpoints().HTTP, "http://"))
	testkit.Must(t, err)
	t.Cleanup(func() { conn.Close() })
	testkit.Must(t, conn.SetDeadline(time.Now().Add(2*testkit.WaitLimit)))
	return rawHTTP{conn, bufio.NewReader(conn)}
}

func (c rawHTTP) send(t *testing.T, token, request, body string) {
	t.Helper()
	method, path, _ := strings.Cut(request, " ")
	_, err := fmt.Fprintf(c.conn, "%s /v1/conversations%s HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer %s\r\nContent-Length: %d\r\n\r\n%s", method, path, token, len(body), body)
	testkit.Must(t, err)
}

func (c rawHTTP) receive(t *testing.T) (*http.Response, string) {
	t.Helper()
	res, err := http.ReadResponse(c.in, nil)
	testkit.Must(t, err)
	body, err := io.ReadAll(res.Body)
	testkit.Must(t, err)
	return res, string(body)
}

func TestUserRequestsKeepTheirConnection(t *testing.T) {
	t.Parallel()
	var opts app.Options
	opts.Gateway.Limits.ConnectionsPerUser = limit.Rule{Value: 1} // each request must release its slot
	s := startRunsServer(t, opts)
	s.service.want(t, "PUT /c/runs/r", "", 200, "")
	s.service.want(t, "PUT /c/runs/r/questions/q", `{"text":"Go?"}`, 200, "")
	requests := []struct {
		request, body string
		code          int
		part          string
	}{
		{"GET /c", "", 200, `"categories"`},
		{"GET /c/history", "", 200, `{"end":`},
		{"GET /c/history?categories=error", "", 200, `{"end":{"count":0`},
		{"GET /c/history?after=99999", "", 409, `"code":409`},
		{"GET /c/history?after=x", "", 400, "after"},
		{"GET /missing", "", 404, "20102"},
		{"GET /c/runs", "", 200, `"runs"`},
		{"GET /c/runs/r", "", 200, `"waiting"`},
		{"GET /c/runs/missing", "", 404, "20301"},
		{"POST /c/runs/r/questions/q/answer", `{"value":`, 400, "invalid"},
		{"POST /c/runs/r/questions/q/answer", `{"value":"yes"}`, 200, `"yes"`},
		{"POST /c/runs/r/cancel", "", 200, `"cancel_requested":true`},
	}
	c := dialHTTP(t, s)
	for _, pipelined := range []bool{false, true} {
		for _, tt := range requests {
			if pipelined {
				c.send(t, s.alice.token, tt.request, tt.body)
			}
		}
		for _, tt := range requests {
			if !pipelined {
				c.send(t, s.alice.token, tt.request, tt.body)
			}
			res, body := c.receive(t)
			if tt.part == `"waiting"` && pipelined {
				tt.part = `"yes"`
			}
			if res.StatusCode != tt.code || res.Close || !strings.Contains(body, tt.part) {
				t.Fatalf("%s (pipelined: %t): got %s, close %t, %s; want %d with %s", tt.request, pipelined, res.Status, res.Close, body, tt.code, tt.part)
			}
		}
	}
	c.send(t, "forged", "GET /c", "")
	if res, body := c.receive(t); res.StatusCode != 401 || !res.Close {
		t.Errorf("an invalid token: got %s, close %t, %s; want 401 and a closed connection", res.Status, res.Close, body)
	}
}

func TestKickEndsUserRequestWithIncompleteBody(t *testing.T) {
	t.Parallel()
	s := startRunsServer(t, app.Options{})
	c := dialHTTP(t, s)
	_, err := fmt.Fprintf(c.conn, "POST /v1/conversations/c/runs/r/cancel HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer %s\r\nContent-Length: 2\r\n\r\n{", s.alice.token)
	testkit.Must(t, err)
	testkit.Eventually(t, "the request is a session", func() bool {
		return strings.Contains(s.operator.want(t, "GET /sessions", "", 200, ""), `"alice"`)
	})
	s.operator.want(t, "DELETE /users/alice/sessions", "", 200, "")
	if res, body := c.receive(t); res.StatusCode != 503 || !res.Close || !strings.Contains(body, `"kicked"`) {
		t.Errorf("got %s, close %t, %s; want the kick", res.Status, res.Close, body)
	}
}

func TestRunListsReturnBothCursorNames(t *testing.T) {
	t.Parallel()
	s := startRunsServer(t, app.Options{})
	s.service.want(t, "PUT /c/runs/older", "", 200, "")
	s.service.want(t, "PUT /c/runs/newer", "", 200, "")
	for path, callers := range map[string][]adminCaller{"/c/runs": {s.alice, s.service}, "/conversations/c/runs": {s.operator}} {
		for _, caller := range callers {
			var page map[string]any
			testkit.Must(t, json.Unmarshal([]byte(caller.want(t, "GET "+path+"?limit=1", "", 200, `"newer"`)), &page))
			cursor, _ := page["next_cursor"].(string)
			if cursor == "" || page["next"] != cursor {
				t.Fatalf("%s: the first page is %v", path, page)
			}
			if last := caller.want(t, "GET "+path+"?limit=1&cursor="+cursor, "", 200, `"older"`); strings.Contains(last, `"next`) {
				t.Errorf("%s: the last page has a cursor: %s", path, last)
			}
		}
	}
}

// publishLargeRun stores the run r with 50 kB of text in each of n statuses.
func publishLargeRun(t *testing.T, s runsServer, n int) {
	t.Helper()
	s.service.want(t, "PUT /c/runs/r", "", 200, "")
	for range n {
		s.service.want(t, "POST /c/statuses", `{"category":"engine","run":"r","append":"a","text":"`+strings.Repeat("x", 50_000)+`"}`, 200, "")
	}
}

func TestUserRepliesMayExceedSmallSendQueue(t *testing.T) {
	t.Parallel()
	var opts app.Options
	opts.Gateway.MaxQueueBytes = 68 << 10 // the minimum
	s := startRunsServer(t, opts)
	publishLargeRun(t, s, 20)
	for request, statuses := range map[string]int{"GET /c": 1, "GET /c/history": 20, "GET /c/runs/r": 20} {
		if got := strings.Count(s.alice.want(t, request, "", 200, ""), strings.Repeat("x", 50_000)); got != statuses {
			t.Errorf("%s: got the text of %d statuses, want %d", request, got, statuses)
		}
	}
}

func TestStalledUserRequestsDoNotDelayStop(t *testing.T) {
	t.Parallel()
	s := startRunsServer(t, app.Options{DrainTimeout: time.Hour})
	publishLargeRun(t, s, 80)
	for _, request := range []string{"GET /c/history", "GET /c/runs/r"} {
		c := dialHTTP(t, s)
		c.send(t, s.alice.token, request, "")
		_, err := c.in.Peek(1) // the reply has begun, and is not read further
		testkit.Must(t, err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 15*time.Second) // less than the write timeout
	defer cancel()
	testkit.Must(t, s.app.Stop(ctx))
}
