//go:build e2e

package e2e

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestOuterExecHidesInnerLink(t *testing.T) {
	t.Parallel()
	service, _ := startWorkerServer(t)
	s := service.s
	s.run(t, "conversation", "create", "inner", "--owner", "bob")
	link := parseLink(t, runCLI(t, s.Bin, "", "exec", "c1", "--data", s.DataDir, "--id", "outer", "--", s.Bin, "exec", "inner", "--share", "--", "true"))
	httpPublisher{s, link.token, "inner"}.mustRun(t, "GET", link.run, "")
	wantContains(t, "the outer log", service.mustRun(t, "GET", "outer", "").Parts["output"], "&token=[hidden]\n")
}

func TestPublishHidesOnlyTheLinkThatExecPrints(t *testing.T) {
	t.Parallel()
	service, _ := startWorkerServer(t)
	s := service.s
	shared := runCLI(t, s.Bin, "", "share", "c1", "--data", s.DataDir)
	announced := runCLI(t, s.Bin, "", "exec", "c1", "--data", s.DataDir, "--share", "--", "true")
	runCLI(t, s.Bin, shared.out+announced.err, "publish", "c1", "engine", "--data", s.DataDir)
	token := parseLink(t, shared).token
	_, history := s.get(t, "/v1/conversations/c1/history", token)
	wantContains(t, "the history", history, token, "token=[hidden]")
}

func TestLinkShowsOnlyCategoriesOfItsKey(t *testing.T) {
	t.Parallel()
	s, native := startNative(t, "")
	service := newHTTPPublisher(t, s, "c1")
	link := service.withKey(t, "ci", "--manage-conversations", "--category", "engine", "--category", "workflow").newLink(t)
	service.mustRun(t, "PUT", "build", `{}`)
	for category, text := range map[string]string{"engine": "shown", "tool": "classified"} {
		service.wantPostCode(t, http.StatusOK, fmt.Sprintf(`{"category":%q,"run":"build","append":%[1]q,"text":%q}`, category, text))
	}
	service.wantPostCode(t, http.StatusOK, `{"category":"progress","run":"build","text":"classified"}`)
	check := func(what, reply string) {
		t.Helper()
		if !strings.Contains(reply, "shown") || strings.Contains(reply, "classified") {
			t.Errorf("%s has %s", what, reply)
		}
	}
	for _, path := range []string{"", "/history", "/history?last=1", "/runs/build", "/runs/build?tail=true"} {
		_, body := s.get(t, "/v1/conversations/c1"+path, link.token)
		check(path, body)
	}

	refusals := make(chan error, 8)
	nc, err := nats.Connect("ws://"+native, nats.UserInfo("c1", link.token), nats.NoReconnect(), nats.Timeout(testkit.WaitLimit),
		nats.CustomInboxPrefix("_INBOX_user."+credential.LinkUser(link.id).Token()),
		nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) { refusals <- err }))
	testkit.Must(t, err)
	t.Cleanup(nc.Close)
	for _, subject := range []string{"status.c1.engine", "status.c1.*", "status.c1.tool"} {
		_, err := nc.SubscribeSync(subject)
		testkit.Must(t, err)
	}
	testkit.Must(t, nc.PublishRequest("edge.c1.history", nc.NewInbox(), nil))
	for _, subject := range []string{"status.c1.*", "status.c1.tool", "edge.c1.history"} {
		testkit.Eventually(t, subject+" is refused", func() bool { return len(refusals) > 0 })
		wantContains(t, "the refusal", (<-refusals).Error(), subject)
	}
	get := &nats.Msg{Subject: "edge.c1.run", Data: []byte(`{"op":"get","run":"build"}`), Header: nats.Header{"Authorization": {"Bearer " + link.token}}}
	reply, err := nc.RequestMsg(get, testkit.WaitLimit)
	testkit.Must(t, err)
	check("the run on the native listener", string(reply.Data))

	withoutRuns := service.withKey(t, "logs", "--manage-conversations", "--category", "engine").newLink(t)
	httpPublisher{s, withoutRuns.token, "c1"}.wantRunCode(t, http.StatusForbidden, "GET", "build", "")
}
