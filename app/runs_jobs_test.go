//go:build integration

package app_test

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestDefaultsAllowMoreJobsThanOpenRuns(t *testing.T) {
	t.Parallel()
	s := startRunsServer(t, app.Options{})
	s.service.want(t, "PUT /c/runs/retried", `{"attempt":1}`, 200, "")
	s.service.want(t, "POST /c/runs/retried/end", `{"state":"failed"}`, 200, "")
	for _, start := range []string{`{"queued":true}`, `{"attempt":"next"}`} {
		for i := range 101 {
			s.service.want(t, fmt.Sprint("PUT /c/runs/job", i), start, 200, "")
		}
	}
	s.service.want(t, "PUT /c/runs/retried", `{"attempt":2}`, 200, `"attempt":2`)
	s.service.want(t, "PUT /c/runs/new", "", 400, "runs.open")
}

func TestCancelAndPointOfNoReturnHaveOneWinner(t *testing.T) {
	t.Parallel()
	s := startRunsServer(t, app.Options{})
	cancels := 0
	for i := range 200 {
		run := fmt.Sprintf("/c/runs/r%d", i)
		s.service.want(t, "PUT "+run, `{"attempt":1}`, 200, "")
		var cancel, commit int
		var both sync.WaitGroup
		requests := []func(){
			func() { cancel, _ = s.alice.do(t, "POST "+run+"/cancel", "") },
			func() { commit, _ = s.service.do(t, "PATCH "+run, `{"cancelable":false,"attempt":1}`) },
		}
		both.Go(requests[i%2])
		both.Go(requests[1-i%2])
		both.Wait()
		got := decodedReply[status.Run](t, s.service, run)
		if min(cancel, commit) != http.StatusOK || max(cancel, commit) != http.StatusConflict || got.CancelRequested != (cancel == http.StatusOK) || got.Cancelable != got.CancelRequested {
			t.Fatalf("the cancel got %d and the point of no return %d, and the run is %+v", cancel, commit, got)
		}
		if got.CancelRequested {
			cancels++
		}
		s.service.want(t, "POST "+run+"/end", `{"state":"failed"}`, 200, "")
	}
	t.Logf("the cancel won %d of 200 races", cancels)
}

func TestOperatorCannotCallCommittedWorkCancelled(t *testing.T) {
	t.Parallel()
	s := startRunsServer(t, app.Options{})
	s.service.want(t, "PUT /c/runs/r", "", 200, "")
	s.service.want(t, "PATCH /c/runs/r", `{"cancelable":false}`, 200, "")
	s.operator.want(t, "POST /conversations/c/runs/r/end", "", 409, "end it as failed")
	s.operator.want(t, "POST /conversations/c/runs/r/end", `{"state":"failed"}`, 200, "")
}

func TestApproversAreShownAndAudited(t *testing.T) {
	t.Parallel()
	s := startRunsServer(t, app.Options{})
	s.service.want(t, "PUT /c/runs/r", `{"controllers":["alice"]}`, 200, "")
	s.service.want(t, "PUT /c/runs/r/questions/q", `{"text":"Go?","options":["yes","no"],"approvers":["bob"]}`, 200, "")
	s.service.want(t, "PUT /c/runs/r/questions/code", `{"text":"Code?"}`, 200, "")
	s.alice.want(t, "GET /c/runs/r", "", 200, `"approvers":["bob"],"can_answer":false`)
	s.bob.want(t, "GET /c/runs/r", "", 200, `"approvers":["bob"],"can_answer":true`)
	s.alice.want(t, "POST /c/runs/r/questions/q/answer", `{"value":"yes"}`, 403, "only the approvers")
	s.bob.want(t, "POST /c/runs/r/cancel", "", 404, "only the controllers")
	s.eve.want(t, "POST /c/runs/r/questions/q/answer", `{"value":"yes"}`, 404, "not found or not yours")
	s.alice.want(t, "POST /c/runs/r/questions/code/answer", `{"value":"hunter2"}`, 200, "")
	s.bob.want(t, "POST /c/runs/r/questions/q/answer", `{"value":"no"}`, 200, "")
	s.awaitAudit(t, "kind=run_answered&user=bob", `answered question q of run r with \"no\"`)
	if records := s.operator.want(t, "GET /audit?kind=run_answered", "", 200, "question code"); strings.Contains(records, "hunter2") {
		t.Errorf("the audit has a free-text answer: %s", records)
	}
}

func TestInboxShowsJobOnce(t *testing.T) {
	t.Parallel()
	s := startRunsServer(t, app.Options{})
	in := openInbox(t, s, s.alice, "")
	s.service.want(t, "PUT /c/runs/job", `{"queued":true,"title":"Import"}`, 200, "")
	for _, step := range []string{"a", "b"} {
		s.service.want(t, "PUT /c/runs/"+step, `{"parent":"job","title":"Step"}`, 200, "")
	}
	in.wantLine(t, "|Import|[{job running Import true}]")
	s.service.want(t, "PUT /c/runs/a/questions/q", `{"text":"Go?","approvers":["bob"]}`, 200, "")
	in.wantLine(t, "|Go?|[{job waiting Import true}]")
	s.bob.atRoot(s).want(t, "GET /latest?follow=false", "", 200, `"queued":true,"waiting_step":"a","can_answer":true`)
	s.alice.wantPages(t, "/c/runs?limit=1", "runs", "id", "b a job")
	s.alice.wantPages(t, "/c/runs?limit=1&parent=job", "runs", "id", "b a")
	s.alice.wantPages(t, "/c/runs?steps=false", "runs", "id", "job")
	s.operator.wantPages(t, "/runs?state=queued", "runs", "id", "job")
	s.operator.wantPages(t, "/runs?steps=false", "runs", "id", "job")
	s.service.want(t, "POST /c/runs/job/end", `{"state":"failed"}`, 200, "")
	in.wantLine(t, "|Go?|[{a waiting Step true}]")
}

func TestDeletedRunIsGoneEverywhere(t *testing.T) {
	t.Parallel()
	s := startRunsServer(t, app.Options{})
	backEnd := s.bearerKey(t, "shop", `"manage_conversations":true,"conversations":["c"]`)
	s.alice.atRoot(s).listen(t, "/conversations/c/events?position=true") // fills the replay cache
	in := openInbox(t, s, s.alice, "")
	s.service.want(t, "POST /c/statuses", `{"category":"tool","text":"kept"}`, 200, "")
	s.service.want(t, "PUT /c/runs/job", `{"title":"secret"}`, 200, "")
	s.service.want(t, "PUT /c/runs/step", `{"parent":"job"}`, 200, "")
	s.service.want(t, "POST /c/statuses", `{"category":"engine","run":"step","append":"log","text":"secret"}`, 200, "")
	s.service.want(t, "POST /c/statuses", `{"category":"tool","run":"job","text":"a secret"}`, 200, "")
	s.service.want(t, "POST /c/runs/step/end", `{"state":"failed","error":"secret"}`, 200, "")
	in.wantLine(t, "|a secret|[{job running secret true}]")
	s.alice.want(t, "GET /c/history?after=0", "", 200, "secret")

	s.service.want(t, "DELETE /c/runs/job", "", 403, "--manage-conversations")
	s.alice.want(t, "DELETE /c/runs/job", "", 401, "")
	s.bearerKey(t, "other", `"manage_conversations":true,"conversations":["x"]`).want(t, "DELETE /c/runs/job", "", 403, "prefixes")
	backEnd.want(t, "DELETE /c/runs/job", "", 200, `"deleted_steps":1`)

	for _, path := range []string{"/c/history?after=0", "/c", "/c/runs"} {
		if reply := s.alice.want(t, "GET "+path, "", 200, ""); strings.Contains(reply, "secret") {
			t.Errorf("%s still has the run: %s", path, reply)
		}
	}
	history := s.alice.want(t, "GET /c/history?after=0", "", 200, "kept")
	if strings.Count(history, `"run_event"`) != 2 || strings.Count(history, `"run_event":"deleted"`) != 2 {
		t.Errorf("want one event for each deleted run, got %s", history)
	}
	in.wantLine(t, "|kept|[]")
	s.alice.want(t, "GET /c/runs/step", "", 404, "20301")
	s.operator.want(t, "DELETE /conversations/c/runs/job", "", 404, "20301")
	s.awaitAudit(t, "kind=run_deleted&actor=shop", "deleted run job")
	s.service.want(t, "PUT /c/runs/job", "", 200, `"rev":1`)
	s.alice.want(t, "GET /c/runs/job", "", 200, `"parts":{}`)
}

// A subject that is no longer full must still report what its limit has dropped.
func TestDeletingRunHidesNoGap(t *testing.T) {
	t.Parallel()
	var opts app.Options
	opts.Engine.Retention.MaxPerSubject = 20
	s := startRunsServer(t, opts)
	s.service.want(t, "POST /c/statuses", `{"category":"tool","text":"first"}`, 200, "")
	s.service.want(t, "POST /c/statuses", `{"category":"engine","text":"dropped"}`, 200, "")
	s.service.want(t, "PUT /c/runs/r", "", 200, "")
	for range 30 {
		s.service.want(t, "POST /c/statuses", `{"category":"engine","run":"r","append":"log","text":"x"}`, 200, "")
	}
	s.service.want(t, "POST /c/runs/r/end", `{"state":"completed"}`, 200, "")
	s.operator.want(t, "DELETE /conversations/c/runs/r", "", 200, "")
	for query, want := range map[string]bool{"after=1": true, "after=1&categories=engine": true, "after=1&categories=tool": false, "after=30": false} {
		if page := decodedReply[struct{ Truncated uint64 }](t, s.operator, "/conversations/c/history?"+query); (page.Truncated != 0) != want {
			t.Errorf("%s: truncated is %d", query, page.Truncated)
		}
	}
}

func TestJobSurvivesRestart(t *testing.T) {
	t.Parallel()
	s := startRunsServer(t, app.Options{})
	s.service.want(t, "PUT /c/runs/job", `{"queued":true,"controllers":["alice"]}`, 200, "")
	s.service.want(t, "PUT /c/runs/held", `{"parent":"job"}`, 200, "")
	s.service.want(t, "PUT /c/runs/queued", `{"parent":"job","queued":true}`, 200, "")
	stop(t, s.app)
	s.app, _ = startAdminAPI(t, app.Options{DataDir: s.dataDir})
	alice, bob, service := s.public(s.alice.token), s.public(s.bob.token), s.public(s.service.token)
	alice.want(t, "GET /c/runs/job", "", 200, `"children":{"queued":1,"running":1,`)
	bob.want(t, "POST /c/runs/held/cancel", "", 404, "only the controllers")
	alice.want(t, "POST /c/runs/job/cancel", "", 200, `"state":"running"`)
	service.want(t, "POST /c/runs/held/end", `{"state":"cancelled"}`, 200, "")
	testkit.Eventually(t, "the job is cancelled", func() bool { return decodedReply[status.Run](t, alice, "/c/runs/job").State == status.RunCancelled })
}

// atRoot returns the caller for paths below /v1.
func (c adminCaller) atRoot(s runsServer) adminCaller {
	c.base = s.app.Endpoints().HTTP + "/v1"
	return c
}
