//go:build integration

package app_test

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestWorkFromBeforeDeletionIsNotStoredAfterIt(t *testing.T) {
	t.Parallel()
	s := startRunsServer(t, app.Options{})
	_, nc := newRunPublisher(t, s)
	overHTTP := func(request, age, body, want string) {
		t.Helper()
		method, path, _ := strings.Cut(request, " ")
		r, err := http.NewRequestWithContext(t.Context(), method, s.app.Endpoints().HTTP+"/v1"+path, strings.NewReader(body))
		testkit.Must(t, err)
		r.Header = http.Header{"Authorization": {"Bearer " + s.service.token}, status.HeaderAge: {age}}
		response, err := s.service.client.Do(r)
		testkit.Must(t, err)
		defer response.Body.Close()
		if reply, _ := io.ReadAll(response.Body); !strings.Contains(string(reply), want) {
			t.Errorf("%s %s, age %s: %s, want %s", request, body, age, reply, want)
		}
	}
	overNATS := func(category, age, body, want string) {
		t.Helper()
		m := &nats.Msg{Subject: "status.c." + category, Header: nats.Header{status.HeaderAge: {age}}, Data: []byte(body)}
		reply, err := nc.RequestMsg(m, testkit.WaitLimit)
		testkit.Must(t, err)
		if !strings.Contains(string(reply.Data), want) {
			t.Errorf("%s, age %s: %s, want %s", body, age, reply.Data, want)
		}
	}
	const (
		old     = "600000"
		job     = `{"job":true,"attempt":"next","worker":"w"}`
		plain   = `{"category":"info","text":"secret"}`
		delta   = `{"category":"engine","run":"never started","append":"a","text":"secret"}`
		deleted = `"err_code":20320`
		unknown = `"err_code":20002`
	)
	overHTTP("PUT /conversations/c/runs/job", old, job, `"running"`)
	overNATS("info", old, plain, `"seq"`)
	overNATS("info", "1.5", plain, "whole number of milliseconds")
	overHTTP("GET /conversations/c/runs/job", "soon", "", "whole number of milliseconds")

	s.operator.want(t, "DELETE /conversations/c", "", 200, "")
	s.service.want(t, "POST /c/runs/job/heartbeat", "", 409, deleted)
	s.service.want(t, "PUT /c/runs/job", job, 409, deleted)
	overHTTP("PUT /conversations/c/runs/other", old, job, deleted)
	s.service.want(t, "PUT /c/runs/other", job, 404, unknown)
	afterDeletion := time.Now()
	s.service.want(t, "POST /c/statuses", delta, 409, deleted)
	s.service.want(t, "PUT /c/runs/other", `{"queued":true}`, 404, unknown)
	s.service.want(t, "GET /c/runs", "", 404, unknown)
	s.service.want(t, "PUT /never/runs/job", job, 404, unknown)

	s.operator.want(t, "POST /conversations", `{"id":"c","owner":"eve"}`, 201, "")
	s.restart(t, nc.Close)
	_, nc = newRunPublisher(t, s)
	s.service.want(t, "PUT /c/runs/job", job, 409, deleted)
	overHTTP("PUT /conversations/c/runs/other", old, job, deleted)
	overHTTP("PUT /conversations/c/runs/other", old, `{"queued":true}`, deleted)
	overHTTP("POST /conversations/c/statuses", old, plain, unknown)
	overHTTP("POST /conversations/c/statuses", old, delta, deleted)
	overNATS("_run", old, `{"op":"start","run":"other"}`, deleted)
	overNATS("info", old, plain, unknown)
	overNATS("engine", old, delta, deleted)
	item := `{"conversation":"c","status":` + plain + `}`
	overHTTP("POST /statuses", old, "["+item+"]", unknown)
	overHTTP("POST /statuses", old, "["+item+","+item+"]", `"alone":true`)
	s.eve.want(t, "GET /c/runs", "", 200, `"runs":[]`)

	overHTTP("PUT /conversations/c/runs/other", ingest.Age(afterDeletion), job, `"running"`) // before the creation
	overNATS("info", "0", `{"text":"new"}`, `"seq"`)
	history := s.eve.want(t, "GET /c/history", "", 200, `"new"`)
	if strings.Contains(history, "secret") || strings.Contains(history, status.HeaderAge) {
		t.Errorf("the next owner reads %s", history)
	}
}

func TestConversationThatRestoreDroppedWasNotDeleted(t *testing.T) {
	t.Parallel()
	s := startRunsServer(t, app.Options{})
	backup := s.operator.want(t, "GET /backup", "", 200, "")
	s.operator.want(t, "POST /conversations", `{"id":"late","owner":"alice"}`, 201, "")
	s.operator.want(t, "POST /restore?replace=true", backup, 200, "")
	s.operator.want(t, "POST /conversations", `{"id":"late","owner":"alice"}`, 201, "")
	_, nc := newRunPublisher(t, s)
	m := &nats.Msg{Subject: "status.late.info", Header: nats.Header{status.HeaderAge: {"600000"}}, Data: []byte(`{"text":"a"}`)}
	reply, err := nc.RequestMsg(m, testkit.WaitLimit)
	testkit.Must(t, err)
	if refusal := status.ErrorOf(reply.Data); refusal != nil {
		t.Error(refusal)
	}
}

func TestConversationThatIsBroughtBackTakesOnlyItsOwnJobs(t *testing.T) {
	t.Parallel()
	s := startRunsServer(t, app.Options{})
	ofAlice := time.Now().Add(-time.Minute)
	backup := s.operator.want(t, "GET /backup", "", 200, "")
	s.operator.want(t, "DELETE /conversations/c", "", 200, "")
	s.operator.want(t, "POST /conversations", `{"id":"c","owner":"eve"}`, 201, "")
	ofEve := time.Now()
	s.operator.want(t, "DELETE /conversations/c", "", 200, "")
	s.operator.want(t, "POST /restore?replace=true&bring_back=conversation:c", backup, 200, "")
	_, nc := newRunPublisher(t, s)
	for _, test := range []struct {
		began time.Time
		want  string
	}{{ofEve, `"err_code":20320`}, {ofAlice, `"running"`}, {time.Now(), `"running"`}} {
		m := &nats.Msg{Subject: "status.c._run", Header: nats.Header{status.HeaderAge: {ingest.Age(test.began)}}}
		m.Data = []byte(`{"op":"start","run":"r"}`)
		reply, err := nc.RequestMsg(m, testkit.WaitLimit)
		testkit.Must(t, err)
		if !strings.Contains(string(reply.Data), test.want) {
			t.Errorf("got %s, want %s", reply.Data, test.want)
		}
	}
}
