package gateway_test

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/gateway"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// event is one server-sent event, or a comment.
type event struct {
	id, name, data, retry, comment string
}

// sseClient reads an SSE stream.
type sseClient struct {
	t          testing.TB
	resp       *http.Response
	events     chan event // closed at the end of the stream
	firstBlock event
}

// get requests path below /v1/conversations/. fields are header lines.
func (r *fixture) get(path string, fields ...string) *http.Response {
	r.t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, r.baseURL()+"/v1/conversations/"+path, nil)
	testkit.Must(r.t, err)
	for _, f := range fields {
		name, value, _ := strings.Cut(f, ": ")
		req.Header.Add(name, value)
	}
	timer := time.AfterFunc(testkit.WaitLimit, cancel)
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	resp, err := client.Do(req)
	testkit.Must(r.t, err)
	timer.Stop()
	r.t.Cleanup(func() { cancel(); _ = resp.Body.Close() })
	return resp
}

func (r *fixture) baseURL() string { return "http" + strings.TrimPrefix(r.url, "ws") }

func bearer(token string) string { return "Authorization: Bearer " + token }

// openSSE opens an SSE stream and fails the test if it is rejected.
func (r *fixture) openSSE(path string, fields ...string) *sseClient {
	r.t.Helper()
	resp := r.get(path, fields...)
	if resp.StatusCode != http.StatusOK {
		body, _ := io.ReadAll(resp.Body)
		r.t.Fatalf("%s: %s %s", path, resp.Status, body)
	}
	l := &sseClient{t: r.t, resp: resp, events: make(chan event, 10_000)}
	go func() { // exits when the stream ends
		defer close(l.events)
		in := bufio.NewReader(resp.Body)
		for {
			e, err := readEvent(in)
			if err != nil {
				return
			}
			l.events <- e
		}
	}()
	l.firstBlock = l.next()
	if l.firstBlock.retry == "" || l.firstBlock.name != "" {
		r.t.Fatalf("first block is %+v, want a retry field", l.firstBlock)
	}
	return l
}

// seq returns the sequence part of the event's id.
func (e event) seq() string {
	seq, epoch, _ := strings.Cut(e.id, "-")
	if epoch == "" {
		return "no epoch in " + e.id
	}
	return seq
}

// readEvent reads up to an empty line.
func readEvent(in *bufio.Reader) (e event, err error) {
	for {
		line, err := in.ReadString('\n')
		if err != nil {
			return event{}, err
		}
		line = strings.TrimSuffix(line, "\n")
		name, value, _ := strings.Cut(line, ":")
		value = strings.TrimPrefix(value, " ")
		switch {
		case line == "":
			return e, nil
		case name == "":
			e.comment = line
		case name == "id":
			e.id = value
		case name == "event":
			e.name = value
		case name == "data":
			e.data += value
		case name == "retry":
			e.retry = value
		default:
			return event{}, fmt.Errorf("line %q", line)
		}
	}
}

// next returns the next event or comment, or the zero event at the end of the stream.
func (l *sseClient) next() event {
	l.t.Helper()
	select {
	case e := <-l.events:
		return e
	case <-time.After(testkit.WaitLimit):
		l.t.Fatal("nothing arrived")
		return event{}
	}
}

// expect reads one status and checks its text.
func (l *sseClient) expect(text string) event {
	l.t.Helper()
	e := l.next()
	var m struct{ Text string }
	if e.name != "status" || json.Unmarshal([]byte(e.data), &m) != nil || m.Text != text {
		l.t.Fatalf("got %+v, want the status %q", e, text)
	}
	return e
}

// expectEnd reads an error event and checks that the stream ends after it.
func (l *sseClient) expectEnd(code, errCode int, text string) event {
	l.t.Helper()
	e := l.next()
	checkErrorBody(l.t, e.data, code, errCode, text)
	if e.name != "error" || e.retry == "" {
		l.t.Fatalf("the last event is %+v", e)
	}
	if more := l.next(); more != (event{}) {
		l.t.Fatalf("got %+v after the error event", more)
	}
	return e
}

func (l *sseClient) close() { _ = l.resp.Body.Close() }

func checkErrorBody(t testing.TB, body string, code, errCode int, text string) {
	t.Helper()
	var refused struct{ Error status.Error }
	if err := json.Unmarshal([]byte(body), &refused); err != nil {
		t.Fatalf("%v in %q", err, body)
	}
	if e := refused.Error; e.Code != code || e.ErrCode != errCode || !strings.Contains(e.Description, text) {
		t.Fatalf("got %+v, want %d, %d and %q", e, code, errCode, text)
	}
}

// mustRefuseHTTP checks that a request is rejected with the given error, and returns the
// response.
func (r *fixture) mustRefuseHTTP(path string, code, errCode int, text string, fields ...string) *http.Response {
	r.t.Helper()
	resp := r.get(path, fields...)
	body, err := io.ReadAll(resp.Body)
	testkit.Must(r.t, err)
	if resp.StatusCode != code || resp.Header.Get("Content-Type") != "application/json" || resp.Header.Get("Cache-Control") != "no-store" {
		r.t.Fatalf("%s: %s %v %s, want %d", path, resp.Status, resp.Header, body, code)
	}
	checkErrorBody(r.t, string(body), code, errCode, text)
	return resp
}

func TestSSEDeliversStatusesAsEvents(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.members.set("c1", "alice", true)
	l := r.openSSE("c1/events", bearer("alice"))
	for name, want := range map[string]string{
		"Content-Type": "text/event-stream; charset=utf-8", "Cache-Control": "no-store, no-transform", "X-Accel-Buffering": "no",
		"X-Content-Type-Options": "nosniff", "Vary": "Origin", "Access-Control-Allow-Origin": "",
	} {
		if got := l.resp.Header.Get(name); got != want {
			t.Errorf("%s is %q, want %q", name, got, want)
		}
	}
	r.store("c1", "engine", "one")
	r.store("c1", "tool", "two")
	r.store("c2", "tool", "another's")
	// JSON may contain line breaks between tokens.
	_, err := r.ingest.Request("ingest.c1.info", []byte("{\r\n \"text\": \"three\\n\",\n \"metadata\": {}}"), testkit.WaitLimit)
	testkit.Must(t, err)
	first, second := l.expect("one"), l.expect("two")
	if first.seq() != "1" || second.seq() != "2" {
		t.Fatalf("ids are %q and %q, want the sequences", first.id, second.id)
	}
	if third := l.expect("three\n"); third.seq() != "4" || third.data != `{   "text": "three\n",  "metadata": {}}` {
		t.Fatalf("got %+v", third)
	}
}

func TestSSEDeliversEverythingAfterResponseHeaders(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.members.set("c1", "alice", true)
	for i := range 20 {
		l := r.openSSE("c1/events", bearer("alice"))
		r.store("c1", "engine", strconv.Itoa(i))
		l.expect(strconv.Itoa(i))
		l.close()
	}
}

func TestSSECategoriesAreFilteredAndCounted(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{Limits: limit.Options{MeterRules: limit.MeterRules{Categories: limit.Rule{Value: 6}}}})
	r.members.set("c1", "alice", true)
	two := r.openSSE("c1/events?categories=engine,tool,engine", bearer("alice"))
	one := r.openSSE("c1/events?categories=tool", bearer("alice"))
	all := r.openSSE("c1/events", bearer("alice"))
	for _, category := range []string{"engine", "info", "tool"} {
		r.store("c1", category, category)
		all.expect(category)
	}
	two.expect("engine")
	if e := two.expect("tool"); e.seq() != "3" {
		t.Errorf("got %+v", e)
	}
	one.expect("tool")
	testkit.Eventually(t, "six are delivered", func() bool { return r.fanout.Stats().Delivered == 2+1+3 })

	var got [][]session.Subscription
	for _, s := range r.gateway.Sessions(session.Filter{User: "alice"}) {
		if s.Lang != "sse" || !slices.Equal(s.Conversations, []status.ConversationID{"c1"}) {
			t.Errorf("a session is %+v", s)
		}
		got = append(got, s.Subscriptions)
	}
	want := [][]session.Subscription{
		{{Subject: "status.c1.engine", Delivered: 1}, {Subject: "status.c1.tool", Delivered: 1}},
		{{Subject: "status.c1.tool", Delivered: 1}},
		{{Subject: "status.c1.*", Delivered: 3}},
	}
	if !slices.EqualFunc(got, want, slices.Equal[[]session.Subscription]) {
		t.Errorf("they have %+v, want %+v", got, want)
	}
	use := r.gateway.ConversationUse("c1")
	if use.Connections != 3 || use.Users != 1 || use.Categories["tool"] != 3 || use.Categories["engine"] != 2 || use.Categories["info"] != 1 {
		t.Errorf("usage of c1: %+v", use)
	}
	r.mustRefuseHTTP("c1/events?categories=a,b,c,d,e,f,g", 400, 20205, "a stream may have 6 categories: name fewer", bearer("alice"))
	r.openSSE("c1/events?categories=a,b,c,d,e,f", bearer("alice"))
}

func TestSSEStreamJoinsAndLeavesPresence(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.members.set("c1", "alice", true)
	l := r.openSSE("c1/events?categories=engine,tool", bearer("alice"))
	if got := r.presence.all(); got != "join c1 alice 1" {
		t.Fatalf("presence got %s", got)
	}
	l.close()
	testkit.Eventually(t, "closing leaves presence", func() bool { return r.presence.all() == "join c1 alice 1, leave c1 alice 1" })
	if r.gateway.Stats().Sockets != 0 || r.fanout.Stats().Topics != 0 {
		testkit.Eventually(t, "the session and topic are released", func() bool { return r.gateway.Stats().Sockets == 0 && r.fanout.Stats().Topics == 0 })
	}
	if usage := r.gateway.Held(); usage != (gateway.Held{}) {
		t.Fatalf("%+v is held", usage)
	}
}

func TestSSEAcceptsTokenInHeaderOrCookieOnly(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{TokenCookie: "app"})
	r.members.set("c1", "alice", true)
	r.openSSE("c1/events", bearer("alice"))
	r.openSSE("c1/events", "Authorization: bearer  alice")
	r.openSSE("c1/events", "Cookie: app=alice")
	r.openSSE("c1/events", "Cookie: app=alice", "Authorization: Basic YTpi")
	if calls := r.callout.count(); calls > 2 {
		t.Errorf("%d callouts, want the streams to share a grant", calls)
	}
	for _, fields := range [][]string{nil, {"Cookie: other=alice"}, {"Authorization: Bearer"}, {"Authorization: alice"}} {
		resp := r.mustRefuseHTTP("c1/events", 401, 20201, "no token: send your application's token in the header", fields...)
		if got := resp.Header.Get("WWW-Authenticate"); got != `Bearer realm="statuswire"` {
			t.Errorf("WWW-Authenticate is %q", got)
		}
	}
	r.mustRefuseHTTP("c1/events", 400, 20101, "Authorization header appears more than once", bearer("alice"), bearer("bob"))
	for _, name := range []string{"token", "access_token", "authorization"} {
		resp := r.get("c1/events?" + name + "=alice-secret")
		body, _ := io.ReadAll(resp.Body)
		if resp.StatusCode != 400 || strings.Contains(string(body), "secret") {
			t.Errorf("%s: %s %s", name, resp.Status, body)
		}
	}
	r.mustRefuseHTTP("c1/events", 401, 20201, "token too long: at most 20480 bytes are allowed", bearer(strings.Repeat("x", 21000)))
	if strings.Contains(r.log.String(), "secret") {
		t.Errorf("the log has the token: %s", r.log)
	}
}

func TestSSEForbiddenAndMissingConversationsLookIdentical(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.members.set("bobs", "bob", true)
	r.members.set("mine", "alice", true)
	r.openSSE("mine/events", bearer("alice")) // caches the grant
	answer := func(c string) string {
		resp := r.get(c+"/events", bearer("alice"))
		body, err := io.ReadAll(resp.Body)
		testkit.Must(t, err)
		resp.Header.Del("Date")
		return strings.ReplaceAll(fmt.Sprintf("%s %v %s", resp.Status, resp.Header, body), c, "X")
	}
	if a, b := answer("bobs"), answer("none"); a != b || !strings.Contains(a, `404 Not Found`) ||
		!strings.Contains(a, `{"error":{"code":404,"err_code":20102,"description":"conversation \"X\" is not found or not yours","reason":"not_theirs"}}`) {
		t.Fatalf("another user's: %s\nnone: %s", a, b)
	}
}

func TestSSETransientErrorsSetRetryAfter(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.members.set("c1", "alice", true)
	expectTransient := func(code, errCode int, text string) {
		t.Helper()
		resp := r.mustRefuseHTTP("c1/events", code, errCode, text, bearer("alice"))
		if n, err := strconv.Atoi(resp.Header.Get("Retry-After")); err != nil || n < 1 {
			t.Errorf("Retry-After is %q", resp.Header.Get("Retry-After"))
		}
	}
	r.members.mu.Lock()
	r.members.err = fmt.Errorf("no directory")
	r.members.mu.Unlock()
	expectTransient(503, 20030, "not available just now")
	r.members.mu.Lock()
	r.members.err = nil
	r.members.mu.Unlock()
	r.callout.set(func(c *fakeCallout) {
		c.deny = func(string) *session.Denial { return &session.Denial{Reason: "busy"} }
	})
	expectTransient(503, 20030, "not available just now")
	r.callout.set(func(c *fakeCallout) {
		c.deny = func(string) *session.Denial { return &session.Denial{Reason: "token expired", Final: true} }
	})
	resp := r.mustRefuseHTTP("c1/events", 401, 20201, "token expired", bearer("bob"))
	if got := resp.Header.Get("Retry-After"); got != "" {
		t.Errorf("Retry-After is %q for a permanent error", got)
	}
}

func TestSSECORS(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{TokenCookie: "app", AllowedOrigins: []string{"https://app.example.com"}})
	r.members.set("c1", "alice", true)
	own := r.openSSE("c1/events", "Cookie: app=alice", "Origin: "+r.baseURL())
	if got := own.resp.Header.Get("Access-Control-Allow-Origin"); got != r.baseURL() {
		t.Errorf("its own origin: %q", got)
	}
	allowed := r.openSSE("c1/events", "Cookie: app=alice", "Origin: https://app.example.com")
	for name, want := range map[string]string{
		"Access-Control-Allow-Origin": "https://app.example.com", "Access-Control-Allow-Credentials": "true", "Vary": "Origin",
	} {
		if got := allowed.resp.Header.Get(name); got != want {
			t.Errorf("%s is %q, want %q", name, got, want)
		}
	}
	r.mustRefuseHTTP("none/events", 404, 20102, "", "Cookie: app=alice", "Origin: https://app.example.com")
	foreign := r.mustRefuseHTTP("c1/events", 403, 20203, "this origin is not allowed", bearer("alice"), "Origin: https://evil.example.com")
	if h := foreign.Header; h.Get("Access-Control-Allow-Origin") != "*" || h.Get("Access-Control-Allow-Credentials") != "" {
		t.Errorf("a foreign page must be able to read the error, without credentials: %v", h)
	}
	for site, wantAllowed := range map[string]bool{"same-origin": true, "none": true, "cross-site": false, "same-site": false} {
		resp := r.get("c1/events", "Cookie: app=alice", "Sec-Fetch-Site: "+site)
		if (resp.StatusCode == 200) != wantAllowed || !wantAllowed && resp.StatusCode != 403 {
			t.Errorf("without an origin, from %s: %s", site, resp.Status)
		}
	}
}

func TestSSEWildcardOriginAllowsBearerTokenOnly(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{AllowedOrigins: []string{"*"}})
	r.members.set("c1", "alice", true)
	any := r.openSSE("c1/events", bearer("alice"), "Origin: https://else.example.com")
	if h := any.resp.Header; h.Get("Access-Control-Allow-Origin") != "https://else.example.com" || h.Get("Access-Control-Allow-Credentials") != "" {
		t.Errorf("anybody gets %v", h)
	}
}

func TestSSEPreflight(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{AllowedOrigins: []string{"https://app.example.com"}})
	ask := func(method, origin string) *http.Response {
		req, err := http.NewRequestWithContext(t.Context(), method, r.baseURL()+"/v1/conversations/c1/events", nil)
		testkit.Must(t, err)
		req.Header.Set("Origin", origin)
		req.Header.Set("Access-Control-Request-Method", "GET")
		req.Header.Set("Access-Control-Request-Headers", "authorization")
		client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
		resp, err := client.Do(req)
		testkit.Must(t, err)
		_ = resp.Body.Close()
		return resp
	}
	resp := ask(http.MethodOptions, "https://app.example.com")
	if h := resp.Header; resp.StatusCode != 204 || h.Get("Access-Control-Allow-Origin") != "https://app.example.com" ||
		!strings.Contains(h.Get("Access-Control-Allow-Headers"), "Authorization") || h.Get("Access-Control-Allow-Methods") != "GET" || h.Get("Access-Control-Max-Age") == "" {
		t.Errorf("%s %v", resp.Status, h)
	}
	if resp := ask(http.MethodOptions, "https://evil.example.com"); resp.StatusCode != 403 || resp.Header.Get("Access-Control-Allow-Origin") != "" {
		t.Errorf("preflight from a foreign page: %s %v", resp.Status, resp.Header)
	}
	for _, method := range []string{http.MethodPost, http.MethodHead, http.MethodDelete} {
		if resp := ask(method, "https://app.example.com"); resp.StatusCode != 405 || resp.Header.Get("Allow") != "GET, OPTIONS" {
			t.Errorf("%s: %s %v", method, resp.Status, resp.Header)
		}
	}
}

func TestSSEInvalidRequestErrors(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.members.set("c1", "alice", true)
	for path, text := range map[string]string{
		"c1/events?categorys=engine":                           `unknown parameter \"categorys\": valid parameters are categories, last_event_id, snapshot`,
		"c1/events?categories=engine,":                         "it is empty",
		"c1/events?categories=Engine":                          `bad category \"Engine\"`,
		"c1/events?snapshot=true&snapshot=true":                "parameter snapshot appears more than once",
		"c1/events?last_event_id=-1":                           `parameter last_event_id \"-1\" is not an event id`,
		"c1/events?last_event_id=1e3":                          "a sequence number",
		"c1/events?last_event_id=1-":                           "is not an event id",
		"c1/events?last_event_id=1-A":                          "is not an event id",
		"c1/events?last_event_id=1-a-b":                        "is not an event id",
		"c1/events?last_event_id=1-" + strings.Repeat("e", 33): "is not an event id",
		"c1/events?categories=%zz":                             "query is malformed",
		"c%201/events":                                         "bad conversation id",
		strings.Repeat("c", 129) + "/events":                   "at most 128",
		"c1/events?categories=" + strings.Repeat("a", 33):      "it has 33 bytes",
	} {
		resp := r.mustRefuseHTTP(path, 400, 20101, "", bearer("alice"))
		_ = resp
		body := r.get(path, bearer("alice"))
		text2, _ := io.ReadAll(body.Body)
		if !strings.Contains(string(text2), text) {
			t.Errorf("%s: %s, want %s", path, text2, text)
		}
	}
	r.mustRefuseHTTP("c1/events", 400, 20101, `header Last-Event-ID "abc" is not an event id`, bearer("alice"), "Last-Event-ID: abc")
	if r.gateway.Stats().Sockets != 0 || r.gateway.Held() != (gateway.Held{}) {
		t.Errorf("limits were not released: %+v %+v", r.gateway.Stats(), r.gateway.Held())
	}
}

func TestSSELimitsAreExact(t *testing.T) {
	t.Parallel()
	t.Run("connections of a user", func(t *testing.T) {
		r := newFixture(t, gateway.Options{Limits: limit.Options{ConnectionsPerUser: limit.Rule{Value: 2}}})
		r.members.set("c1", "alice", true)
		r.login("alice")
		second := r.openSSE("c1/events", bearer("alice"))
		resp := r.mustRefuseHTTP("c1/events", 429, 20206, "this user has 2 connections", bearer("alice"))
		if resp.Header.Get("Retry-After") != "5" {
			t.Errorf("Retry-After %q", resp.Header.Get("Retry-After"))
		}
		second.close()
		testkit.Eventually(t, "room", func() bool { return r.get("c1/events", bearer("alice")).StatusCode == 200 })
	})
	t.Run("connections of an address", func(t *testing.T) {
		r := newFixture(t, gateway.Options{Limits: limit.Options{ConnectionsPerAddress: limit.Rule{Value: 2}}})
		r.members.set("c1", "alice", true)
		r.login("alice")
		r.openSSE("c1/events", bearer("alice"))
		r.mustRefuseHTTP("c1/events", 429, 20206, "this address has 2 connections", bearer("alice"))
	})
	t.Run("failed logins", func(t *testing.T) {
		r := newFixture(t, gateway.Options{Limits: limit.Options{FailedLogins: limit.Rule{Value: 2}}})
		r.callout.set(func(c *fakeCallout) {
			c.deny = func(string) *session.Denial { return &session.Denial{Reason: "no", Final: true, BadToken: true} }
		})
		for range 2 {
			r.mustRefuseHTTP("c1/events", 401, 20201, "no", bearer("mallory"))
		}
		r.mustRefuseHTTP("c1/events", 429, 20206, "2 failed logins from this address", bearer("mallory"))
	})
	t.Run("categories per conversation; opening a stream is not a counted change", func(t *testing.T) {
		r := newFixture(t, gateway.Options{Limits: limit.Options{
			SubscriptionChanges: limit.Rule{Value: 1}, MeterRules: limit.MeterRules{CategoriesPerConversation: limit.Rule{Value: 2}},
		}})
		r.members.set("c1", "alice", true)
		for _, categories := range []string{"engine,tool", "error,info", "progress"} {
			r.openSSE("c1/events?categories="+categories, bearer("alice"))
		}
		r.mustRefuseHTTP("c1/events?categories=engine,tool,info", 400, 20205, "a stream may have 2 categories", bearer("alice"))
	})
}

// How quickly the stream ends is measured by TestStressAccessRemovalTakesUnderOneSecond.
func TestSSEAccessLossSendsErrorEvent(t *testing.T) {
	r := newFixture(t, gateway.Options{})
	r.members.set("c1", "alice", true)
	r.members.set("c2", "alice", true)
	one, two, other := r.openSSE("c1/events", bearer("alice")), r.openSSE("c1/events?categories=engine,tool", bearer("alice")), r.openSSE("c2/events", bearer("alice"))
	r.members.set("c1", "alice", false)
	r.gateway.AccessChanged("c1")
	one.expectEnd(404, 20102, `your access to conversation "c1" has ended`)
	two.expectEnd(404, 20102, `your access to conversation "c1" has ended`)
	r.store("c2", "engine", "still here")
	other.expect("still here")
	r.mustRefuseHTTP("c1/events", 404, 20102, "not found or not yours", bearer("alice"))
}

func TestKickEndsSSEStreams(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.members.set("c1", "alice", true)
	l := r.openSSE("c1/events", bearer("alice"))
	if n := r.gateway.Kick("alice", "go home", "operator"); n != 1 {
		t.Fatalf("%d connections were kicked", n)
	}
	l.expectEnd(503, 20207, "go home")
}

func TestKickEndsSSEStreamBeforeResponseStarts(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.members.set("c1", "alice", true)
	joins, hold := make(chan struct{}), make(chan struct{})
	calls := 0
	r.callout.set(func(c *fakeCallout) {
		c.onDecide = func() func() {
			calls++
			if calls == 2 { // the second callout is the join
				close(joins)
				<-hold
			}
			return func() {}
		}
	})
	answer := make(chan *http.Response, 1)
	go func() { answer <- r.get("c1/events", bearer("alice")) }()
	<-joins // an earlier kick would restart the login
	if n := r.gateway.Kick("alice", "go home", "operator"); n != 1 {
		t.Fatalf("%d connections were kicked", n)
	}
	resp := <-answer
	body, err := io.ReadAll(resp.Body)
	testkit.Must(t, err)
	close(hold)
	if resp.StatusCode != 503 {
		t.Fatalf("%s %s", resp.Status, body)
	}
	checkErrorBody(t, string(body), 503, 20207, "go home")
}

func TestStopEndsSSEStreamsWithRetryHint(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.members.set("c1", "alice", true)
	a, b := r.openSSE("c1/events", bearer("alice")), r.openSSE("c1/events", bearer("alice"))
	ctx, cancel := context.WithTimeout(t.Context(), testkit.WaitLimit)
	defer cancel()
	done := make(chan error, 1)
	go func() { done <- r.gateway.Stop(ctx) }()
	for _, l := range []*sseClient{a, b} {
		e := l.expectEnd(503, 20030, "server is stopping: reconnect")
		if n, err := strconv.Atoi(e.retry); err != nil || n < 1000 || n >= 3000 {
			t.Errorf("retry is %q, want 1 to 3 s", e.retry)
		}
	}
	testkit.Must(t, <-done)
	resp := r.mustRefuseHTTP("c1/events", 503, 20030, "stopping", bearer("alice"))
	if resp.Header.Get("Retry-After") != "2" {
		t.Errorf("Retry-After %q", resp.Header.Get("Retry-After"))
	}
}

func TestSSESendsHeartbeatWhenIdle(t *testing.T) {
	r := newFixture(t, gateway.Options{PingInterval: 50 * time.Millisecond})
	r.members.set("c1", "alice", true)
	begin := time.Now() // before the server's first interval begins
	l := r.openSSE("c1/events", bearer("alice"))
	for range 3 {
		if e := l.next(); e != (event{comment: ":"}) {
			t.Fatalf("got %+v, want a comment", e)
		}
	}
	if took := time.Since(begin); took < 80*time.Millisecond {
		t.Errorf("three heartbeats within %v", took)
	}
	r.store("c1", "engine", "between")
	testkit.Eventually(t, "the status", func() bool { return l.next().name == "status" })
}

func TestSSESendsHeartbeatAsEventOnRequest(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{PingInterval: 50 * time.Millisecond})
	r.members.set("c1", "alice", true)
	r.mustRefuseHTTP("c1/events?heartbeat=1", 400, status.ErrBadRequest.ErrCode, "true or false", bearer("alice"))
	l := r.openSSE("c1/events?heartbeat=true", bearer("alice"))
	for range 3 {
		if e := l.next(); e != (event{name: "heartbeat", data: `{"type":"heartbeat","interval_ms":50}`}) {
			t.Fatalf("got %+v, want a heartbeat without an id", e)
		}
	}
}

// rawStream sends a raw HTTP request, so that the test sees the bytes and controls reading.
func (r *fixture) rawStream(request string) net.Conn {
	r.t.Helper()
	conn, err := net.Dial("tcp", strings.TrimPrefix(r.url, "ws://"))
	testkit.Must(r.t, err)
	r.t.Cleanup(func() { _ = conn.Close() })
	_, err = conn.Write([]byte(request))
	testkit.Must(r.t, err)
	return conn
}

func TestSSEClientInputClosesStream(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.members.set("c1", "alice", true)
	conn := r.rawStream("GET /v1/conversations/c1/events HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer alice\r\n\r\n")
	in := bufio.NewReader(conn)
	line, err := in.ReadString('\n')
	testkit.Must(t, err)
	if line != "HTTP/1.1 200 OK\r\n" {
		t.Fatalf("got %q", line)
	}
	_, err = conn.Write([]byte("GET / HTTP/1.1\r\n\r\n"))
	testkit.Must(t, err)
	all, err := io.ReadAll(in)
	testkit.Must(t, err)
	if !strings.Contains(string(all), "event: error\ndata: {\"error\":{\"code\":400,\"err_code\":20101,\"description\":\"a stream takes no input") {
		t.Fatalf("stream ended with %s", all)
	}
}

func TestSSEServesHTTP10Client(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.members.set("c1", "alice", true)
	conn := r.rawStream("GET /v1/conversations/c1/events HTTP/1.0\r\nAuthorization: Bearer alice\r\n\r\n")
	resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
	testkit.Must(t, err)
	defer resp.Body.Close()
	in := bufio.NewReader(resp.Body)
	first, err := readEvent(in)
	testkit.Must(t, err)
	chunked := r.openSSE("c1/events", bearer("alice")) // shares the topic, but not the frames
	r.store("c1", "engine", "one")
	chunked.expect("one")
	e, err := readEvent(in)
	testkit.Must(t, err)
	if len(resp.TransferEncoding) != 0 || len(chunked.resp.TransferEncoding) != 1 {
		t.Errorf("the transfer encoding is %q for HTTP/1.0 and %q for HTTP/1.1", resp.TransferEncoding, chunked.resp.TransferEncoding)
	}
	if resp.StatusCode != 200 || first.retry == "" || e.seq() != "1" {
		t.Fatalf("%s %+v %+v", resp.Status, first, e)
	}
}

// unhijackable is a ResponseWriter that cannot be hijacked, as with HTTP/2.
type unhijackable struct{ http.ResponseWriter }

func TestSSEWithoutHijackerReturns505(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	server := newHTTPServer(t, http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		r.gateway.API().ServeHTTP(unhijackable{w}, req)
	}))
	r.url = "ws" + strings.TrimPrefix(server.URL, "http")
	resp := r.get("c1/events", bearer("alice"))
	body, err := io.ReadAll(resp.Body)
	testkit.Must(t, err)
	if resp.StatusCode != 505 {
		t.Fatalf("%s %s", resp.Status, body)
	}
	checkErrorBody(t, string(body), 505, 20101, "use HTTP/1.1")
}

func TestSSESlowClientIsClosedWithoutAffectingOthers(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{MaxQueueBytes: 80 << 10})
	r.members.set("c1", "alice", true)
	r.members.set("c1", "bob", true)
	slow := r.rawStream("GET /v1/conversations/c1/events HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer alice\r\n\r\n")
	testkit.Must(t, slow.(*net.TCPConn).SetReadBuffer(4096))
	quick := r.openSSE("c1/events", bearer("bob"))
	testkit.Eventually(t, "both are connected", func() bool { return r.gateway.ConversationUse("c1").Connections == 2 })
	text := strings.Repeat("x", 32<<10)
	testkit.Eventually(t, "the slow one is closed", func() bool {
		r.store("c1", "engine", text)
		quick.expect(text) // read each one, or this client could become slow too
		return r.gateway.Stats().SlowCloses == 1
	})
	testkit.Eventually(t, "it is gone", func() bool { return r.gateway.ConversationUse("c1").Connections == 1 })
}

func TestSSEDropsLowPriorityForSlowClient(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{MaxQueueBytes: 256 << 10})
	r.members.set("c1", "alice", true)
	slow := r.rawStream("GET /v1/conversations/c1/events HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer alice\r\n\r\n")
	testkit.Must(t, slow.(*net.TCPConn).SetReadBuffer(4096))
	testkit.Eventually(t, "the stream is connected", func() bool { return r.gateway.ConversationUse("c1").Connections == 1 })
	m := nats.NewMsg("ingest.c1.progress")
	m.Header.Set(status.HeaderPriority, "low")
	m.Data = fmt.Appendf(nil, `{"text":%q}`, strings.Repeat("x", 32<<10))
	testkit.Eventually(t, "some statuses are dropped", func() bool {
		_, err := r.ingest.RequestMsg(m, testkit.WaitLimit)
		testkit.Must(t, err)
		now := r.gateway.Stats()
		if now.SlowCloses > 0 {
			t.Fatal("the slow stream was closed")
		}
		return now.Shed >= 10
	})
}

func TestSSEDeliversOnlyGrantedCategories(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.members.set("c1", "alice", true)
	r.callout.set(func(c *fakeCallout) {
		c.grant = func(_ string, claims *jwt.UserClaims) {
			if claims.Sub.Allow.Contains("status.c1.*") {
				claims.Sub.Allow = jwt.StringList{"_INBOX.>", "status.c1.engine", "status.c1.info"}
			}
		}
	})
	l := r.openSSE("c1/events", bearer("alice"))
	r.mustRefuseHTTP("c1/events?categories=engine,tool", 403, 20204, "the login does not cover it", bearer("alice"))
	named := r.openSSE("c1/events?categories=info", bearer("alice"))
	for _, category := range []string{"engine", "tool", "info"} {
		r.store("c1", category, category)
	}
	l.expect("engine")
	l.expect("info")
	named.expect("info")
}

func TestSSEOmitsDeniedCategory(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.members.set("c1", "alice", true)
	r.callout.set(func(c *fakeCallout) {
		c.grant = func(_ string, claims *jwt.UserClaims) { claims.Sub.Deny.Add("status.*.tool") }
	})
	l := r.openSSE("c1/events", bearer("alice"))
	for _, category := range []string{"engine", "tool", "info"} {
		r.store("c1", category, category)
	}
	l.expect("engine")
	l.expect("info")
}

func TestSSERejectionsAreAuditedOnce(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{Limits: limit.Options{
		MeterRules:         limit.MeterRules{Categories: limit.Rule{Value: 6}},
		ConnectionsPerUser: limit.Rule{Value: 2},
	}})
	r.members.set("c1", "alice", true)
	token := bearer("alice/secret-token")
	r.callout.set(func(c *fakeCallout) {
		c.deny = func(user string) *session.Denial {
			if user == "mallory" {
				return &session.Denial{Reason: "token expired", Final: true, User: "mallory"}
			}
			return nil
		}
	})
	r.mustRefuseHTTP("c1/events", 401, 20201, "token expired", bearer("mallory/secret-token"))
	r.mustRefuseHTTP("c1/events", 401, 20201, "no token")
	r.mustRefuseHTTP("c1/events", 403, 20203, "", token, "Origin: https://evil.example.com")
	r.mustRefuseHTTP("c9/events", 404, 20102, "", token)
	r.mustRefuseHTTP("c1/events?categories=a,b,c,d,e,f,g", 400, 20205, "", token)
	r.mustRefuseHTTP("c1/events?secret-token", 400, 20101, "", token) // not a denial, so not audited
	testkit.Eventually(t, "rejected requests release their slots", func() bool { return r.gateway.Stats().Sockets == 0 })
	one := r.openSSE("c1/events?categories=engine", token)
	two := r.openSSE("c1/events?categories=tool", token)
	r.mustRefuseHTTP("c1/events", 429, 20206, "", token)
	r.members.set("c1", "alice", false)
	r.gateway.AccessChanged("c1")
	one.expectEnd(404, 20102, "")
	two.expectEnd(404, 20102, "")

	got := map[string]int{}
	for _, rec := range r.auditRecords() {
		got[fmt.Sprintf("%s|%s|%s|%s|%d", rec.Kind, rec.User, rec.Subject, rec.Limit, rec.Code)] += rec.Count
		if all, _ := json.Marshal(rec); strings.Contains(string(all), "secret") || strings.Contains(string(all), "Violation") {
			t.Errorf("a record: %s", all)
		}
	}
	want := map[string]int{
		"denied|mallory|||401":                    1,
		"denied||||401":                           1,
		"denied||||403":                           1,
		"refused|alice|status.c9.*||0":            1,
		"limited|alice|status.c1.*|categories|0":  1,
		"limited|alice||connections_per_user|429": 1,
		"revoked|alice|status.c1.engine||0":       1,
		"revoked|alice|status.c1.tool||0":         1,
	}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("got\n%v\nwant\n%v", got, want)
	}
	if strings.Contains(r.log.String(), "secret") {
		t.Errorf("the log has the token: %s", r.log)
	}
}
