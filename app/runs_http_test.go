//go:build integration

package app_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// poll starts a long poll, and returns a channel for its status and body.
func poll(t *testing.T, c adminCaller, path string) <-chan string {
	done := make(chan string, 1)
	go func() {
		code, body := c.do(t, "GET "+path, "")
		done <- fmt.Sprint(code, " ", body)
	}()
	return done
}

func TestRunsOverHTTP(t *testing.T) {
	t.Parallel()
	var opts app.Options
	opts.Gateway.TokenCookie, opts.Gateway.AllowedOrigins = "session", []string{"https://app.example.com"}
	s := startRunsServer(t, opts)
	service, alice, bob, eve := s.service, s.alice, s.bob, s.eve

	t.Run("lifecycle", func(t *testing.T) {
		service.want(t, "PUT /c/runs/r", "\ufeff"+`{"title":"<b>","controllers":["alice"]}`+"\r\n", 200, `"title":"<b>"`)
		service.want(t, "PUT /c/runs/r", "", 200, `"title":"<b>"`)
		service.want(t, "PUT /c/runs/r/questions/q", `{"text":"Go?","options":["yes"]}`, 200, `"state":"waiting"`)
		bob.want(t, "GET /c/runs/r", "", 200, `"can_control":false`)
		for _, request := range []string{"POST /c/runs/r/cancel", "POST /c/runs/r/questions/q/answer"} {
			wantPart(t, []byte(eve.want(t, request, "", 404, "20102")), "is not found or not yours")
			wantPart(t, []byte(bob.want(t, request, "", 404, "20102")), "only the controllers")
		}
		eve.want(t, "GET /c/runs/r", "", 404, "20102")
		eve.want(t, "GET /c/runs", "", 404, "20102")
		alice.want(t, "POST /c/runs/r/questions/q/answer", `{"value":"no"}`, 400, "20307")
		alice.want(t, "POST /c/runs/r/questions/q/answer", `{"value":"yes"}`, 200, `"user":"alice"`)
		alice.want(t, "POST /c/runs/r/questions/q/answer", `{"value":"yes"}`, 200, `"rev":3`)
		alice.want(t, "POST /c/runs/r/questions/q/answer", `{"value":"no"}`, 409, "20305")
		polled := poll(t, service, "/c/runs/r?wait=60s&rev=3&parts=false")
		alice.want(t, "POST /c/runs/r/cancel", "", 200, `"cancelled_by":"alice"`)
		if got := <-polled; !strings.Contains(got, `"cancel_requested":true`) {
			t.Errorf("the long poll returned %s", got)
		}
		service.want(t, "GET /c/runs/r?wait=10ms&rev=4", "", 200, `"rev":4`)
		service.want(t, "POST /c/runs/r/heartbeat", "", 200, `"cancel_requested":true`)
		service.want(t, "POST /c/runs/r/end", `{"state":"cancelled"}`, 200, `"state":"cancelled"`)
		service.want(t, "POST /c/runs/r/end", `{"state":"failed"}`, 409, "20302")
		service.want(t, "POST /c/statuses", `{"category":"engine","text":"late","run":"r"}`, 409, "20302")
		service.want(t, "PUT /c/runs/newer", "{}", 200, "")
		alice.want(t, "GET /c/runs?limit=1", "", 200, `{"runs":[{"id":"newer"`)
		service.want(t, "GET /c/runs?state=cancelled,failed", "", 200, `{"runs":[{"id":"r"`)
		testkit.Eventually(t, "the cancel and the answer are audited", func() bool {
			_, admin := s.operator.do(t, "GET /audit", "")
			_, security := s.operator.do(t, "GET /audit?stream=security", "")
			return strings.Contains(admin+security, "requested cancellation of run r") && strings.Contains(admin+security, "answered question q of run r")
		})
	})

	t.Run("a text larger than a connection's queue arrives whole", func(t *testing.T) {
		service.want(t, "PUT /c/runs/long", `{"timeout":"1h"}`, 200, "")
		want := map[string]string{}
		var deltas []map[string]string
		for i := range 300 {
			part, text := fmt.Sprint("p", i%3), fmt.Sprint(i, strings.Repeat("<é\"\n&", 1500))
			want[part] += text
			deltas = append(deltas, map[string]string{"category": "engine", "run": "long", "append": part, "text": text})
		}
		body, _ := json.Marshal(deltas)
		service.want(t, "POST /c/statuses", string(body), 200, `"stored":300`)
		joined, pages := map[string]string{}, 0
		for cursor := "first"; cursor != ""; pages++ {
			var page status.Run
			if err := json.Unmarshal([]byte(bob.want(t, "GET /c/runs/long?cursor="+cursor, "", 200, `"id":"long"`)), &page); err != nil {
				t.Fatal(err)
			}
			for part, text := range page.Parts {
				joined[part] += text
			}
			cursor = page.More
		}
		if pages < 2 || !maps.Equal(joined, want) {
			t.Errorf("the text of %d pages differs", pages)
		}
		for _, caller := range []adminCaller{service, alice} {
			reply := caller.want(t, "GET /c/runs/long", "", 200, `"up_to_seq"`)
			var run status.Run
			if err := json.Unmarshal([]byte(reply), &run); err != nil || !maps.Equal(run.Parts, want) || run.More != "" {
				t.Errorf("the text differs: %v, %.200s", err, reply)
			}
			if maxLen := 2*(len(want["p0"])+len(want["p1"])+len(want["p2"])) + 4000; len(reply) > maxLen {
				t.Errorf("the reply has %d bytes, want at most %d", len(reply), maxLen)
			}
		}
	})

	t.Run("bad requests", func(t *testing.T) {
		for _, tt := range []struct {
			caller        adminCaller
			request, body string
			code          int
			part          string
		}{
			{service, "PUT /missing/runs/r", "", 404, "20002"},
			{service, "PUT /c/runs/a%09b", "", 400, "1 to 256 bytes"},
			{service, "PUT /a.b/runs/r", "", 400, "conversation"},
			{service, "PUT /c/runs/x", "title=a", 400, "JSON object"},
			{service, "PUT /c/runs/x", `{"titel":"a"}`, 400, "titel"},
			{service, "PUT /c/runs/x", `{"op":"end"}`, 400, "the path names"},
			{service, "PUT /c/runs/x", `{"timeout":2}`, 400, "timeout"},
			{service, "PUT /c/runs/x?title=a", "", 400, "no parameters"},
			{service, "POST /c/runs/x/heartbeat", strings.Repeat(" ", 70_000), 413, "shorten"},
			{service, "PUT /c/runs/x", strings.Repeat(" ", 20<<20), 413, "shorten"},
			{service, "GET /c/runs/x", "", 404, "20301"},
			{service, "GET /c/runs/r?wait=soon", "", 400, "wait"},
			{service, "GET /c/runs/r?rev=-1", "", 400, "rev"},
			{service, "GET /c/runs?limit=0", "", 400, "limit"},
			{service, "POST /c/runs/r", "", 405, "GET or PUT"},
			{service, "POST /c/runs/r/cancel", "", 403, "only a user"},
			{alice, "POST /c/runs/r/end", `{"state":"failed"}`, 401, ""},
			{alice, "POST /c/runs/r/cancel", `{"run":"newer"}`, 400, "the path names"},
			{alice, "GET /c/runs/r?wait=1s", "", 400, "only a service"},
			{alice, "GET /c/runs?state=done", "", 400, "done"},
			{alice, "GET /c/runs/r/cancel", "", 405, "use POST"},
		} {
			tt.caller.want(t, tt.request, tt.body, tt.code, tt.part)
		}
	})

	t.Run("a key stays within its limits", func(t *testing.T) {
		var key struct{ Token string }
		_ = json.Unmarshal([]byte(s.operator.want(t, "POST /keys", `{"name":"ci","role":"service","categories":["workflow"],"conversations":["build-"]}`, 201, "")), &key)
		s.operator.want(t, "POST /conversations", `{"id":"build-1","owner":"alice"}`, 201, "")
		s.public(key.Token).want(t, "PUT /build-1/runs/r", "", 200, "")
		s.public(key.Token).want(t, "GET /c/runs/r", "", 403, "")
		_ = json.Unmarshal([]byte(s.operator.want(t, "POST /keys", `{"name":"tools","role":"service","categories":["tool"]}`, 201, "")), &key)
		s.public(key.Token).want(t, "GET /c/runs/r", "", 403, "workflow")
	})

	t.Run("cookies and origins", func(t *testing.T) {
		const allowed = "https://app.example.com"
		for _, tt := range []struct {
			request, name, value string
			code                 int
		}{
			{"GET /c/runs/newer", "Accept", "*/*", 200},
			{"POST /c/runs/newer/cancel", "Accept", "*/*", 403},
			{"POST /c/runs/newer/cancel", "Origin", "https://other.example.com", 403},
			{"POST /c/runs/newer/cancel", "Origin", "null", 403},
			{"POST /c/runs/newer/cancel", "Sec-Fetch-Site", "same-site", 403},
			{"POST /c/runs/newer/cancel", "Sec-Fetch-Site", "none", 403},
			{"POST /c/runs/newer/cancel", "Authorization", "Basic YTpi", 403},
			{"POST /c/runs/newer/cancel", "Sec-Fetch-Site", "same-origin", 200},
			{"POST /c/runs/newer/cancel", "Origin", s.app.Endpoints().HTTP, 200},
			{"POST /c/runs/newer/cancel", "Origin", allowed, 200},
			{"OPTIONS /c/runs/newer/questions/q/answer", "Origin", allowed, 204},
		} {
			method, path, _ := strings.Cut(tt.request, " ")
			r, _ := http.NewRequestWithContext(t.Context(), method, alice.base+path, nil)
			r.Header.Set("Cookie", "session="+alice.token)
			r.Header.Set(tt.name, tt.value)
			res, err := alice.client.Do(r)
			if err != nil {
				t.Fatal(err)
			}
			body, _ := io.ReadAll(res.Body)
			res.Body.Close()
			h := res.Header
			if res.StatusCode != tt.code || tt.value == allowed && h.Get("Access-Control-Allow-Credentials") != "true" ||
				tt.code == 204 && (h.Get("Access-Control-Allow-Methods") != "POST" || !strings.Contains(h.Get("Access-Control-Allow-Headers"), "Content-Type")) {
				t.Errorf("%v: got %d %v %s", tt, res.StatusCode, h, body)
			}
		}
	})

	t.Run("a blocked user is refused", func(t *testing.T) {
		s.operator.want(t, "PUT /users/bob/block", "", 200, "")
		if code, body := bob.do(t, "POST /c/runs/long/cancel", ""); code != 401 && code != 403 {
			t.Errorf("got %d %s", code, body)
		}
	})

	t.Run("a long poll ends when its key is revoked", func(t *testing.T) {
		polled := poll(t, s.public(s.operator.withNewKey(t, "brief", "service").token), "/c/runs/long?wait=60s")
		service.want(t, "GET /c/runs/long?wait=100ms&parts=false", "", 200, "") // lets the other poll begin
		s.operator.want(t, "DELETE /keys/brief", "", 200, "")
		if got := <-polled; !strings.HasPrefix(got, "401 ") {
			t.Errorf("got %.200s", got)
		}
	})
}

func TestLongPollDoesNotDelayStop(t *testing.T) {
	t.Parallel()
	s := startRunsServer(t, app.Options{})
	s.service.want(t, "PUT /c/runs/r", "", 200, "")
	conn, err := net.Dial("tcp", strings.TrimPrefix(s.app.Endpoints().HTTP, "http://"))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	fmt.Fprintf(conn, "GET /v1/conversations/c/runs/r?wait=60s HTTP/1.1\r\nHost: statuswire\r\nAuthorization: Bearer %s\r\n\r\n", s.service.token)
	s.service.want(t, "GET /c/runs/r?wait=100ms", "", 200, "") // lets the other poll begin
	stop(t, s.app)
	// A request that the server had not read yet gets no reply.
	if reply, _ := io.ReadAll(conn); len(reply) > 0 && !strings.HasPrefix(string(reply), "HTTP/1.1 503 ") {
		t.Errorf("got %s", reply)
	}
}

func TestStalledReaderOfLongRunBlocksNobodyAndSeesFailure(t *testing.T) {
	t.Parallel()
	var opts app.Options
	opts.Runs.TextBytes = 8 << 20 // more than the kernel buffers
	s := startRunsServer(t, opts)
	s.service.want(t, "PUT /c/runs/r", `{"attempt":1}`, 200, "")
	for range 130 {
		s.service.want(t, "POST /c/statuses", `{"category":"engine","run":"r","append":"a","text":"`+strings.Repeat("x", 60_000)+`"}`, 200, "")
	}
	client := &http.Client{Transport: &http.Transport{DialContext: func(_ context.Context, network, address string) (net.Conn, error) {
		conn, err := net.Dial(network, address)
		if err != nil {
			return nil, err
		}
		return conn, conn.(*net.TCPConn).SetReadBuffer(128 << 10)
	}}}
	var stalled []io.Reader
	for _, caller := range []adminCaller{s.service, s.alice} {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, caller.base+"/c/runs/r", nil)
		testkit.Must(t, err)
		request.Header.Set("Authorization", "Bearer "+caller.token)
		response, err := client.Do(request)
		testkit.Must(t, err)
		defer response.Body.Close()
		stalled = append(stalled, response.Body)
	}
	s.bob.want(t, "GET /c/runs/r?cursor=first", "", 200, "xxx")
	s.service.want(t, "PUT /c/runs/r", `{"attempt":2}`, 200, "") // empties the text
	for i, body := range stalled {
		if n, err := io.Copy(io.Discard, body); !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Errorf("reader %d got %d bytes and %v", i, n, err)
		}
	}
}
