//go:build e2e

package e2e

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// wantHTTPError sends a GET request that must fail with the given codes, and returns the
// response.
func wantHTTPError(t *testing.T, s *statuswire, path, token string, code, errCode int) *http.Response {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, s.HTTP+"/v1/conversations/"+path, nil)
	if err != nil {
		t.Fatal(err)
	}
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	var body struct {
		Error struct {
			Code        int
			ErrCode     int `json:"err_code"`
			Description string
		}
	}
	if res.StatusCode == http.StatusOK {
		t.Fatalf("%s is not refused", path)
	}
	if err := json.NewDecoder(res.Body).Decode(&body); err != nil || res.StatusCode != code || body.Error.Code != code || body.Error.ErrCode != errCode || body.Error.Description == "" {
		t.Fatalf("%s: %s %+v %v, want %d and %d", path, res.Status, body, err, code, errCode)
	}
	return res
}

func TestSSEResumesAcrossRestarts(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t)
	s.run(t, "conversation", "create", "c1", "--owner", "alice")
	token := s.run(t, "token", "--user", "alice")
	c := startCurl(t, s, "c1/events", token)
	publishTexts(t, s, "status.c1.engine", "1", "2")
	publishTexts(t, s, "status.c1.tool", "3")
	c.expect("1", "2")
	if err := c.cmd.Process.Kill(); err != nil { // "3" may be in flight
		t.Fatal(err)
	}
	c = startCurl(t, s, "c1/events?last_event_id=2", token)
	id := c.expect("3")

	if err := s.Stop(); err != nil {
		t.Fatal(err)
	}
	c.expectEnd(20030, "server is stopping: reconnect")
	s = startStatuswireIn(t, s.DataDir)
	publishTexts(t, s, "status.c1.engine", "4")
	c = startCurl(t, s, "c1/events", token, "-H", "Last-Event-ID: "+id)
	publishTexts(t, s, "status.c1.info", "5")
	id = c.expect("4", "5")

	s.Kill()
	for c.next() != nil { // discard any remaining output
	}
	s = startStatuswireIn(t, s.DataDir)
	publishTexts(t, s, "status.c1.tool", "6")
	id = startCurl(t, s, "c1/events?categories=tool,info", token, "-H", "Last-Event-ID: "+id).expect("6")

	out, err := exec.Command("curl", "-sS", "-H", "Authorization: Bearer "+token, s.HTTP+"/v1/conversations/c1/history?categories=tool").Output()
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(strings.TrimSpace(string(out)), "\n")
	if len(lines) != 3 || !strings.HasPrefix(lines[0], `{"seq":3,"subject":"status.c1.tool","time":"`) || !strings.HasPrefix(lines[1], `{"seq":6,`) ||
		lines[2] != `{"end":{"count":2,"next_after":6,"epoch":"`+epochOf(id)+`","more":false}}` {
		t.Errorf("the history is\n%s", out)
	}
}

// epochOf returns the stream epoch in an event id.
func epochOf(id string) string {
	_, rest, _ := strings.Cut(id, "-")
	epoch, _, _ := strings.Cut(rest, "-")
	return epoch
}

func TestSSEStreamsAreLimitedKickedListedAndAudited(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t, "--config", writeConfig(t, `
limits {
  categories: 3
  count_wildcards: true
  subscription_changes: 1
  connections_per_user: 2
  failed_logins: 2
}`))
	s.run(t, "conversation", "create", "c1", "--owner", "alice", "--member", "bob", "--member", "carol")
	s.run(t, "conversation", "create", "c2", "--owner", "bob")
	l := newLedger()
	token := func(user string) string {
		token := s.run(t, "token", "--user", user)
		l.secrets = append(l.secrets, token)
		return token
	}
	alice, bob := token("alice"), token("bob")
	expect := func(kind, user, limit, subject string, n int) {
		r := auditRecord{Kind: kind, User: user, Limit: limit, Subject: subject, Count: n}
		if user == "" {
			r.Address = "127.0.0.1"
		}
		l.expect(r)
	}

	wantHTTPError(t, s, "c1/events", "", 401, 20201)
	wantHTTPError(t, s, "c1/events", "no.good.token", 401, 20201)
	set, err := keys.Load(s.DataDir)
	if err != nil {
		t.Fatal(err)
	}
	expired, err := identity.Issue(set.TokenSecret, "alice", time.Second, time.Now().Add(-2*time.Second))
	if err != nil {
		t.Fatal(err)
	}
	l.secrets = append(l.secrets, expired)
	wantHTTPError(t, s, "c1/history", expired, 401, 20201)
	wantHTTPError(t, s, "c1/events", "another.bad.token", 401, 20201) // the second counted failure; a missing or expired token does not count
	if after := wantHTTPError(t, s, "c1/events", "a.third.one", 429, 20206).Header.Get("Retry-After"); after == "" {
		t.Error("no Retry-After")
	}
	wantHTTPError(t, s, "c2/events", alice, 404, 20102) // a valid token still logs in
	expect("denied", "", "", "", 3)
	expect("denied", "alice", "", "", 1) // only the expired token has a valid signature
	expect("refused", "alice", "", "status.c2.*", 1)
	expect("limited", "", "failed_logins", "", 1)
	s = restartWithConfig(t, s, `
limits {
  categories: 3
  count_wildcards: true
  subscription_changes: 1
  connections_per_user: 2
}`)

	wantHTTPError(t, s, "c2/events", alice, 404, 20102)
	wantHTTPError(t, s, "none/events", alice, 404, 20102)
	wantHTTPError(t, s, "c2/history", alice, 404, 20102)
	expect("refused", "alice", "", "status.c2.*", 1)
	expect("refused", "alice", "", "status.none.*", 1)
	expect("refused", "alice", "", "edge.c2.history", 1)
	wantHTTPError(t, s, "c1/events", alice, 400, 20205) // six categories
	expect("limited", "alice", "categories", "status.c1.*", 1)
	first := startCurl(t, s, "c1/events?categories=engine,tool,info", alice)
	dropped := startCurl(t, s, "c1/events?categories=engine,error", alice)
	_ = dropped.cmd.Process.Kill()
	for deadline := time.Now().Add(testkit.WaitLimit); len(s.sessions(t, "--user", "alice")) > 1; time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("the stream that was dropped is still there")
		}
	}
	second := startCurl(t, s, "c1/events?categories=engine,progress", alice) // a connection's first change is free
	wantHTTPError(t, s, "c1/events?categories=engine", alice, 429, 20206)    // the connection limit is checked first
	wantHTTPError(t, s, "c1/history", alice, 429, 20206)
	expect("limited", "alice", "connections_per_user", "", 2)
	if list := s.sessions(t, "--user", "alice"); len(list) != 2 || list[0].Lang != "sse" || len(list[0].Subscriptions) != 3 || list[1].Subscriptions[0].Subject != "status.c1.engine" || list[0].SubscriptionChanges != 0 {
		t.Errorf("listed %+v", list)
	}
	if explanation := s.run(t, "why", "--user", "alice", "--subject", "status.c1.workflow"); !strings.Contains(explanation, `"alice" has 2`) || !strings.Contains(explanation, "subscription_changes 0 of 1, grant_changes 4 of 120") {
		t.Errorf("why says\n%s", explanation)
	}

	bobs := startCurl(t, s, "c1/events?categories=engine", bob)
	if out := s.run(t, "session", "kick", "--user", "bob", "--reason", "please log in again"); out != "closed the connections of bob (1)" {
		t.Errorf("kick prints %q", out)
	}
	bobs.expectEnd(20207, "please log in again")
	expect("kicked", "bob", "", "", 1)
	bobs = startCurl(t, s, "c1/events?categories=engine", bob)
	publishTexts(t, s, "status.c1.engine", "for all")
	for _, c := range []*curl{first, second, bobs} {
		c.expect("for all")
	}
	s.run(t, "conversation", "remove", "c1", "--member", "bob")
	bobs.expectEnd(20102, `your access to conversation \"c1\" has ended`)
	expect("revoked", "bob", "", "status.c1.engine", 1)
	publishTexts(t, s, "status.c1.engine", "still")
	first.expect("still")

	var metrics string
	testkit.Eventually(t, "bob's stream is no longer counted", func() bool {
		metrics = metricsText(t, s)
		return parseMetrics(t, metrics)["statuswire_connections"] <= 2
	})
	records := flushedAudit(t, s)
	l.check(t, records)
	l.wantNoSecrets(t, s, metrics, records)
	wantMetrics(t, parseMetrics(t, metrics), map[string]float64{
		"statuswire_connections":                       2,
		refusalMetric("categories", "false"):           1,
		refusalMetric("subscription_changes", "false"): 0,
		refusalMetric("connections_per_user", "false"): 2,
		refusalMetric("conversation", "false"):         3,
	})
}

// restartWithConfig restarts the server with a different configuration.
func restartWithConfig(t *testing.T, s *statuswire, config string) *statuswire {
	t.Helper()
	if err := s.Stop(); err != nil {
		t.Fatal(err)
	}
	return startStatuswireIn(t, s.DataDir, "--config", writeConfig(t, config))
}

func TestSlowSSEClientIsReset(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t, "--config", writeConfig(t, "limits { queue: 128KB }"))
	s.run(t, "conversation", "create", "c1", "--owner", "alice")
	token := s.run(t, "token", "--user", "alice")
	conn, err := net.Dial("tcp", strings.TrimPrefix(s.HTTP, "http://"))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	fmt.Fprintf(conn, "GET /v1/conversations/c1/events HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %s\r\n\r\n", token)
	quick := startCurl(t, s, "c1/events", token)
	text := strings.Repeat("x", 60<<10)
	for sent := 0; parseMetrics(t, metricsText(t, s))["statuswire_slow_closes_total"] == 0; sent++ {
		if sent == 2000 {
			t.Fatal("the slow client was not closed")
		}
		publishTexts(t, s, "status.c1.engine", text)
		quick.expect(text) // read in step, or this client would be slow too
	}
	testkit.Eventually(t, "only the quick one is listed", func() bool { return len(s.sessions(t)) == 1 })
	if _, err := io.Copy(io.Discard, conn); err == nil {
		t.Error("the slow connection ended cleanly, want a reset")
	}
	slow := 0
	for _, r := range flushedAudit(t, s) {
		if r.Kind == "slow" && r.User == "alice" {
			slow += r.Count
		}
	}
	if slow != 1 {
		t.Errorf("%d records of a slow reader", slow)
	}
}

func TestSSEStreamsCountTowardPresence(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t)
	s.run(t, "conversation", "create", "c1", "--owner", "alice", "--member", "bob")
	bob := watchPresence(t, s, "bob")
	token := s.run(t, "token", "--user", "alice")
	one := startCurl(t, s, "c1/events?categories=engine", token)
	startCurl(t, s, "c1/events", token)
	wantPresence(t, "two streams", map[string]int{"alice": 2, "bob": 1}, bob)
	if err := one.cmd.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	wantPresence(t, "one stream", map[string]int{"alice": 1, "bob": 1}, bob)
}
