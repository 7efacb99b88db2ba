//go:build e2e

package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// postInRun publishes a status of the run, followed by one of the run payroll and one that names no run.
func (p httpPublisher) postInRun(t *testing.T, run, text string) {
	t.Helper()
	p.wantPostCode(t, http.StatusOK, fmt.Sprintf(`[{"category":"engine","run":%q,"append":"log","text":%q},
		{"category":"engine","run":"payroll","append":"log","text":"classified"},
		{"category":"engine","text":"classified","metadata":{"run":%[1]q,"parent":%[1]q}}]`, run, text))
}

// startBuildAndPayroll starts the runs build and payroll, each with one step.
func (p httpPublisher) startBuildAndPayroll(t *testing.T) {
	t.Helper()
	p.mustRun(t, "PUT", "payroll", `{"title":"classified"}`)
	p.mustRun(t, "PUT", "build", `{}`)
	p.mustRun(t, "PUT", "compile", `{"parent":"build"}`)
	p.mustRun(t, "PUT", "payroll-step", `{"parent":"payroll"}`)
}

// wantOnlyShared checks that a reply has the texts, and nothing of the rest of the conversation.
func wantOnlyShared(t *testing.T, what, reply string, texts ...string) {
	t.Helper()
	wantContains(t, what, reply, texts...)
	if strings.Contains(reply, "classified") || strings.Contains(reply, "payroll") {
		t.Errorf("%s shows more than the link's run: %s", what, reply)
	}
}

func TestLinkToStepListsItAmongTheRunsWithoutSteps(t *testing.T) {
	t.Parallel()
	service, _ := startWorkerServer(t)
	service.startBuildAndPayroll(t)
	link := service.s.share(t, service.conversation, "compile")
	service.s.wantReply(t, link.token, "GET /v1/conversations/"+service.conversation+"/runs?steps=false", "", 200, `"id":"compile"`)
}

func TestLinkToRunReadsOnlyThatRun(t *testing.T) {
	t.Parallel()
	service, _ := startWorkerServer(t)
	s := service.s
	early := s.command(t, "", "share", "c1", "build")
	wantContains(t, "share", early.err, `run "build" does not exist yet`)
	link := parseLink(t, early)
	holder := httpPublisher{s, link.token, "c1"}
	service.startBuildAndPayroll(t)
	if printed := s.command(t, "", "share", "c1", "build").err; strings.Contains(printed, "exist") || strings.Contains(printed, "whole") {
		t.Errorf("share of an existing run prints %s", printed)
	}
	service.postInRun(t, "build", "first")
	service.postInRun(t, "compile", "second")
	service.mustRun(t, "PUT", "payroll/questions/q", `{"text":"classified"}`)

	for path, texts := range map[string][]string{
		"":                     {"second"},
		"/history":             {"first", "second", "Run started"},
		"/history?last=1":      {"second"},
		"/runs":                {"build", "compile"},
		"/runs?limit=1":        {"compile"},
		"/runs?steps=false":    {"build"},
		"/runs?parent=build":   {"compile"},
		"/runs?parent=payroll": {`"runs":[]`},
		"/runs?state=waiting":  {`"runs":[]`},
		"/runs/build":          {"first"},
		"/runs/compile":        {"second"},
	} {
		_, body := s.get(t, "/v1/conversations/c1"+path, link.token)
		wantOnlyShared(t, path, body, texts...)
	}
	for _, request := range [][3]string{
		{"GET", "", ""}, {"GET", "?wait=60s", ""}, {"GET", "?cursor=1-9", ""},
		{"POST", "/cancel", ""}, {"POST", "/questions/q/answer", `{"value":1}`},
	} {
		replyFor := func(run string) string {
			code, reply := holder.runCall(t.Context(), request[0], run+request[1], request[2])
			return fmt.Sprint(code, strings.ReplaceAll(string(reply), run, ""))
		}
		if existing, missing := replyFor("payroll"), replyFor("missing"); existing != missing {
			t.Errorf("%v gets %s for another run, but %s for a missing one", request, existing, missing)
		}
	}

	_, whole := s.get(t, "/v1/conversations/c1/history", s.share(t, "c1").token)
	wantContains(t, "a link without a run", whole, "first", "classified")
	step := httpPublisher{s, s.share(t, "c1", "compile").token, "c1"}
	step.mustRun(t, "GET", "compile", "")
	step.wantRunCode(t, http.StatusNotFound, "GET", "build", "")
	if _, body := s.get(t, "/v1/conversations/c1/history", step.token); strings.Contains(body, "first") || !strings.Contains(body, "second") {
		t.Errorf("a link to a step reads %s", body)
	}
}

func TestLinkToRunPagesThroughItsOwnHistory(t *testing.T) {
	t.Parallel()
	service, _ := startWorkerServer(t)
	s := service.s
	service.startBuildAndPayroll(t)
	link := s.share(t, "c1", "build")
	for i, text := range []string{"1", "2", "3", "4"} {
		service.postInRun(t, []string{"build", "compile"}[i%2], text)
	}
	wantNext := func(sub *nats.Subscription, text string) *nats.Msg {
		t.Helper()
		m, err := sub.NextMsg(testkit.WaitLimit)
		testkit.Must(t, err)
		var got struct{ Text string }
		if json.Unmarshal(m.Data, &got) != nil || got.Text != text || m.Header.Get(nats.JSLastSequence) != "" {
			t.Fatalf("got %s with %v, want %q without the sequence of a skipped status", m.Data, m.Header, text)
		}
		return m
	}
	for range 2 { // from the stream, and from the replay cache
		nc, err := nats.Connect(s.WS, nats.Token(link.token), nats.ProxyPath("/ws?history=2"), nats.Timeout(testkit.WaitLimit))
		testkit.Must(t, err)
		t.Cleanup(nc.Close)
		sub, err := nc.SubscribeSync("status.c1.*")
		testkit.Must(t, err)
		first := wantNext(sub, "3")
		wantNext(sub, "4")

		older, err := nc.SubscribeSync(nc.NewInbox())
		testkit.Must(t, err)
		request := fmt.Appendf(nil, `{"last":2,"before":%s}`, first.Header.Get(nats.JSSequence))
		testkit.Must(t, nc.PublishRequest("edge.c1.history", older.Subject, request))
		wantNext(older, "1")
		wantNext(older, "2")
	}
}

func TestLinkToRunReadsOnlyRunsOnTheNativeListener(t *testing.T) {
	t.Parallel()
	s, native := startNative(t, "")
	service := newHTTPPublisher(t, s, "c1")
	service.startBuildAndPayroll(t)
	printed := s.command(t, "", "share", "c1", "build")
	wantContains(t, "share", printed.err, "native WebSocket listener")
	link := parseLink(t, printed)
	refusals := make(chan error, 8)
	nc, err := nats.Connect("ws://"+native, nats.UserInfo("c1", link.token), nats.NoReconnect(), nats.Timeout(testkit.WaitLimit),
		nats.CustomInboxPrefix("_INBOX_user."+credential.LinkUser(link.id).Token()),
		nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) { refusals <- err }))
	testkit.Must(t, err)
	t.Cleanup(nc.Close)
	for _, subject := range []string{"status.c1.engine", "status.c1.*", "status.c1.>", "edge.c1.history", "edge.c1.join"} {
		if strings.HasPrefix(subject, "edge.") {
			err = nc.PublishRequest(subject, nc.NewInbox(), nil)
		} else {
			_, err = nc.SubscribeSync(subject)
		}
		testkit.Must(t, err)
		wantContains(t, "the refusal", receiveFrom(t, refusals).Error(), subject)
	}
	list := &nats.Msg{Subject: "edge.c1.run", Data: []byte(`{"op":"list"}`), Header: nats.Header{"Authorization": {"Bearer " + link.token}}}
	reply, err := nc.RequestMsg(list, testkit.WaitLimit)
	testkit.Must(t, err)
	wantOnlyShared(t, "the list", string(reply.Data), "build", "compile")
}

func TestLinkDoesNotShowLaterRunWithDeletedID(t *testing.T) {
	t.Parallel()
	service, _ := startWorkerServer(t)
	s, manager := service.s, service.withKey(t, "back-end", "--manage-conversations")
	service.startBuildAndPayroll(t)
	link, stepLink := s.share(t, "c1", "build"), s.share(t, "c1", "compile")
	reuse := func(run string) {
		service.mustRun(t, "POST", run+"/end", `{"state":"completed"}`)
		manager.wantRunCode(t, http.StatusOK, "DELETE", run, "")
		service.mustRun(t, "PUT", run, `{"title":"classified"}`)
		service.postInRun(t, run, "classified")
	}
	tab := newTransportClient(t, "sse", s, link.token)
	if code := tab.subscribe(subscribeOptions{conversation: "c1", categories: []string{"engine"}}); code != "" {
		t.Fatal(code)
	}
	reuse("compile")
	service.postInRun(t, "build", "shown")
	if e := tab.next(); e.text != "shown" {
		t.Errorf("after its step's id was used again, the page gets %+v", e)
	}
	_, history := s.get(t, "/v1/conversations/c1/history", link.token)
	wantOnlyShared(t, "the history", history, "Run deleted", "shown")
	s.wantLinkCode(t, "the link to the deleted step", stepLink, http.StatusNotFound)

	reuse("build")
	if e := tab.next(); e.code != "access_ended" {
		t.Errorf("after its run was deleted, the page gets %+v", e)
	}
	s.wantLinkCode(t, "the link to the deleted run", link, http.StatusNotFound)
}

func TestRevokingKeyEndsItsLinks(t *testing.T) {
	t.Parallel()
	service, _ := startWorkerServer(t)
	s := service.s
	maker := service.withKey(t, "ci", "--manage-conversations")
	before := maker.newLink(t)
	others := []sharedLink{service.withKey(t, "other", "--manage-conversations").newLink(t), s.share(t, "c1")}
	maker.token = s.run(t, "key", "rotate", "ci")
	after := maker.newLink(t)
	s.wantLinkCode(t, "a link after the rotation of its key", before, http.StatusOK)
	backup := filepath.Join(t.TempDir(), "backup")
	s.run(t, "backup", backup)

	s.run(t, "key", "revoke", "ci")
	s.wantLinkCode(t, "a link of the revoked key", after, http.StatusUnauthorized)
	others = append(others, service.withKey(t, "ci", "--manage-conversations").newLink(t))
	s.run(t, "restore", "--replace", backup)
	for _, link := range []sharedLink{before, after} {
		s.wantLinkCode(t, "a link of the revoked key, after a restore", link, http.StatusUnauthorized)
	}
	for _, link := range others {
		s.wantLinkCode(t, "a link of another key", link, http.StatusOK)
	}
}

func TestLinkToRunIsNarrowAndEndsOnEveryNode(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	service := newHTTPPublisher(t, c.Nodes[0].statuswire, "c1")
	service.startBuildAndPayroll(t)
	link := service.withKey(t, "ci", "--manage-conversations").newLinkTo(t, "build")
	var holders []*nats.Conn
	for _, node := range c.Nodes {
		holder := httpPublisher{node.statuswire, link.token, "c1"}
		holder.mustRun(t, "GET", "compile", "")
		holder.wantRunCode(t, http.StatusNotFound, "GET", "payroll", "")
		var list struct{ Runs []status.Run }
		_, body := node.get(t, "/v1/conversations/c1/runs", link.token)
		testkit.Must(t, json.Unmarshal([]byte(body), &list))
		if !slices.EqualFunc(list.Runs, []string{"compile", "build"}, func(r status.Run, id string) bool { return r.ID == id }) {
			t.Errorf("the list is %s", body)
		}
		nc, err := nats.Connect(node.WS, nats.UserInfo("c1", link.token), nats.NoReconnect(), nats.Timeout(testkit.WaitLimit))
		testkit.Must(t, err)
		t.Cleanup(nc.Close)
		holders = append(holders, nc)
	}
	c.Nodes[1].run(t, "key", "revoke", "ci")
	for _, nc := range holders {
		testkit.Eventually(t, "the holder is disconnected", nc.IsClosed)
	}
}
