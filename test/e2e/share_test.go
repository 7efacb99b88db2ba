//go:build e2e

package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/golang-jwt/jwt/v5"
	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// sharedLink is what share and exec --share print.
type sharedLink struct{ id, token, run string }

func parseLink(t *testing.T, printed cliResult) sharedLink {
	t.Helper()
	found := regexp.MustCompile(`(?s)anyone with the link.*--revoke (\w+).*/share#(\S+)`).FindStringSubmatch(printed.err + printed.out)
	if found == nil || printed.code != 0 {
		t.Fatalf("no link in %+v", printed)
	}
	fragment, err := url.ParseQuery(found[2])
	testkit.Must(t, err)
	return sharedLink{found[1], fragment.Get("token"), fragment.Get("run")}
}

func (s *statuswire) share(t *testing.T, args ...string) sharedLink {
	t.Helper()
	return parseLink(t, s.command(t, "", append([]string{"share"}, args...)...))
}

func TestLinkCanOnlyWatch(t *testing.T) {
	t.Parallel()
	s, native := startNative(t, "")
	service := newHTTPPublisher(t, s, "c1")
	s.run(t, "conversation", "create", "other", "--owner", "alice")
	link := s.share(t, "c1")
	user, holder := credential.LinkUser(link.id), httpPublisher{s, link.token, "c1"}
	service.mustRun(t, "PUT", "build", `{}`)
	service.mustRun(t, "PUT", "build/questions/q", `{"text":"Go?"}`)
	if run := holder.mustRun(t, "GET", "build", ""); run.State != status.RunWaiting || *run.CanControl {
		t.Errorf("the holder sees %+v", run)
	}
	holder.wantRunCode(t, http.StatusForbidden, "POST", "build/cancel", "")
	holder.wantRunCode(t, http.StatusForbidden, "POST", "build/questions/q/answer", `{"value":"yes"}`)

	connect := func(address string, opts ...nats.Option) (*nats.Conn, <-chan error) {
		refusals := make(chan error, 8)
		report := nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) { refusals <- err })
		nc, err := nats.Connect(address, append(opts, report, nats.NoReconnect(), nats.Timeout(testkit.WaitLimit))...)
		testkit.Must(t, err)
		t.Cleanup(nc.Close)
		_, err = nc.SubscribeSync("status.c1.*")
		testkit.Must(t, err)
		testkit.Must(t, nc.FlushTimeout(testkit.WaitLimit))
		return nc, refusals
	}
	aliceToken := s.run(t, "token", "--user", "alice")
	connect(s.WS, nats.Token(aliceToken))
	var holders []*nats.Conn
	for address, inbox := range map[string]string{s.WS: "_INBOX", "ws://" + native: "_INBOX_user." + user.Token()} {
		nc, refusals := connect(address, nats.UserInfo("c1", link.token), nats.CustomInboxPrefix(inbox))
		holders = append(holders, nc)
		wantRefusal := func(subject string) {
			testkit.Eventually(t, subject+" is refused", func() bool { return len(refusals) > 0 })
			wantContains(t, address, (<-refusals).Error(), subject)
		}
		for subject, queue := range map[string]string{"presence.c1": "", status.LatestSubject(user): "", "status.other.*": "", "status.c1.engine": "browsers.a"} {
			_, err := nc.QueueSubscribeSync(subject, queue)
			testkit.Must(t, err)
			wantRefusal(subject)
		}
		testkit.Must(t, nc.PublishRequest("edge.c1.presence", nc.NewInbox(), nil))
		wantRefusal("edge.c1.presence")
		cancel := &nats.Msg{Subject: "edge.c1.run", Data: []byte(`{"op":"cancel","run":"build"}`)}
		if address != s.WS {
			cancel.Header = nats.Header{"Authorization": {"Bearer " + link.token}}
		}
		reply, err := nc.RequestMsg(cancel, testkit.WaitLimit)
		testkit.Must(t, err)
		wantContains(t, "a cancel", string(reply.Data), "read-only link")
	}
	for token, want := range map[string]int{aliceToken: 1, link.token: 0} {
		var state struct{ Presence []any }
		code, body := s.get(t, "/v1/conversations/c1", token)
		if json.Unmarshal([]byte(body), &state) != nil || code != http.StatusOK || len(state.Presence) != want {
			t.Errorf("want %d present, got %d %s", want, code, body)
		}
	}

	s.run(t, "share", "c1", "--revoke", strings.ToLower(link.id))
	for _, nc := range holders {
		testkit.Eventually(t, "the holder is disconnected", nc.IsClosed)
	}
	s.wantAdminAudit(t, `"link_created"`)
	s.wantAdminAudit(t, `"link_revoked"`)
	if strings.Contains(s.Log(), link.token[strings.LastIndex(link.token, "."):]) {
		t.Error("the log has the secret")
	}
}

func TestLinkEnds(t *testing.T) {
	t.Parallel()
	service, _ := startWorkerServer(t)
	s := service.s
	codeFor := func(token string) int {
		code, _ := s.get(t, "/v1/conversations/c1/runs", token)
		return code
	}
	want := func(what, token string, code int) {
		t.Helper()
		if got := codeFor(token); got != code {
			t.Errorf("%s gets %d, want %d", what, got, code)
		}
	}
	link, brief := s.share(t, "c1"), s.share(t, "c1", "--expires-in", "1s")
	testkit.Eventually(t, "the link expires", func() bool { return codeFor(brief.token) == http.StatusUnauthorized })
	want("a link that was cut", link.token[:len(link.token)-1], http.StatusUnauthorized)
	want("a user with the link's name", signedToken(t, s, jwt.MapClaims{"sub": credential.LinkUser(link.id)}), http.StatusUnauthorized)

	s.run(t, "conversation", "create", "other", "--owner", "alice")
	wantContains(t, "a revocation in another conversation", s.command(t, "", "share", "other", "--revoke", link.id).err, "no link with this id")
	s.run(t, "conversation", "import", writeConfig(t, `{"id":"c1","owner":"bob","title":"Changed"}`))
	testkit.Must(t, s.Stop())
	s = startStatuswireIn(t, s.DataDir)
	want("the link after a change and a restart", link.token, http.StatusOK)
	s.run(t, "conversation", "delete", "c1")
	s.run(t, "conversation", "create", "c1", "--owner", "carol")
	want("the link of a deleted conversation", link.token, http.StatusNotFound)
}

func TestExecSharesItsRun(t *testing.T) {
	t.Parallel()
	service, _ := startWorkerServer(t)
	s, manager := service.s, service.withKey(t, "ci", "--manage-conversations")
	with := func(key httpPublisher, args ...string) cliResult {
		return runCLI(t, "env", "", append([]string{"STATUSWIRE_URL=" + s.HTTP, "STATUSWIRE_TOKEN=" + key.token, s.Bin}, args...)...)
	}
	for _, text := range []string{"first", "again"} { // the second becomes another run
		link := parseLink(t, with(manager, "exec", "c1", "--id", "build #7&", "--share", "--", "echo", text))
		holder := httpPublisher{s, link.token, "c1"}
		if run := holder.mustRun(t, "GET", url.PathEscape(link.run), ""); run.Parts["output"] != text+"\n" {
			t.Errorf("the link opens %+v", run)
		}
		with(manager, "share", "c1", "--revoke", link.id)
		holder.wantRunCode(t, http.StatusUnauthorized, "GET", url.PathEscape(link.run), "")
	}
	if got := with(manager, "exec", "c1", "--share", "--", "true"); strings.Contains(got.err, "exist") {
		t.Errorf("exec warns of the run that it is starting: %s", got.err)
	}
	if got := with(service, "exec", "c1", "--share", "--", "echo", "built"); got.code != 0 || got.out != "built\n" || !strings.Contains(got.err, "--manage-conversations") {
		t.Errorf("with a key that may not share: %+v", got)
	}
	wantContains(t, "--public-url", with(manager, "share", "c1", "--public-url", "https://example.com/status/").out, "https://example.com/status/share#")
}

func TestLinkIgnoresWhomAnExternalDirectoryAdmits(t *testing.T) {
	t.Parallel()
	var deleted atomic.Bool
	backEnd := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(map[string]bool{"allowed": !deleted.Load()})
	}))
	t.Cleanup(backEnd.Close)
	config := fmt.Sprintf("directory { kind: http, url: %q, secret_file: %q }\n", backEnd.URL, writeConfig(t, strings.Repeat("secret", 6)))
	s := startStatuswire(t, "--config", writeConfig(t, config))
	s.run(t, "queue", "c1", "--id", "build")
	link := s.share(t, "c1")
	holder := httpPublisher{s, link.token, "c1"}
	holder.mustRun(t, "GET", "build", "")
	holder.wantRunCode(t, http.StatusForbidden, "POST", "build/cancel", "")
	if code, body := s.get(t, "/v1/conversations/other/runs", link.token); code != http.StatusNotFound {
		t.Errorf("another conversation gets %d %s", code, body)
	}
	deleted.Store(true)
	s.run(t, "conversation", "delete", "c1")
	deleted.Store(false)
	member := s.run(t, "token", "--user", "alice")
	testkit.Eventually(t, "a later conversation with the id is not shared", func() bool {
		asMember, _ := s.get(t, "/v1/conversations/c1/runs", member)
		asHolder, _ := s.get(t, "/v1/conversations/c1/runs", link.token)
		return asMember == http.StatusOK && asHolder == http.StatusNotFound
	})
}

func TestLinksAndJobsWorkOnEveryNode(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	first := c.Nodes[0].statuswire
	service := newHTTPPublisher(t, first, "c1")
	service.mustRun(t, "PUT", "job", `{"job":true,"attempt":"next","worker":"a"}`)
	link := first.share(t, "c1")
	var holders []*nats.Conn
	for _, node := range c.Nodes {
		service.s = node.statuswire
		_, reply, _ := service.runRetried(t.Context(), "PUT", "job", `{"job":true,"attempt":"next","worker":"b"}`)
		wantContains(t, "a second delivery", string(reply), `"retry_after":10`)
		nc, err := nats.Connect(node.WS, nats.UserInfo("c1", link.token), nats.NoReconnect(), nats.Timeout(testkit.WaitLimit))
		testkit.Must(t, err)
		t.Cleanup(nc.Close)
		holders = append(holders, nc)
	}
	c.Nodes[1].run(t, "share", "c1", "--revoke", link.id)
	for _, nc := range holders {
		testkit.Eventually(t, "the holder is disconnected", nc.IsClosed)
	}
}
