package app_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/internal/delivery/webhooks"
	"github.com/statuswire/statuswire/internal/ops/clusteradmin"
	"github.com/statuswire/statuswire/internal/protocol/webhook"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestAdminAPIForOnCall(t *testing.T) {
	t.Parallel()
	var repaired atomic.Bool
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if !repaired.Load() {
			w.WriteHeader(http.StatusInternalServerError)
		}
	}))
	t.Cleanup(receiver.Close)
	secrets, err := webhook.ParseSecrets([]byte("whsec_" + strings.Repeat("abcd", 11)))
	testkit.Must(t, err)
	s := startRunsServer(t, app.Options{Webhooks: []webhooks.Receiver{{Name: "jobs", URL: receiver.URL + "/hush", Secrets: secrets}}})
	viewer, manager := s.operator.withNewKey(t, "vera", "viewer"), s.operator.withNewKey(t, "backend", "manager")
	s.ask(t, "r", `{}`)

	t.Run("rejected publishes", func(t *testing.T) {
		named, limited := s.natsKey(t, "named", `"act_for_users":true`), s.natsKey(t, "limited", `"conversations":["c"]`)
		request := func(nc *nats.Conn, subject, body string) {
			_, err := nc.Request(subject, []byte(body), testkit.WaitLimit)
			testkit.Must(t, err)
		}
		for range 2 {
			s.service.want(t, "POST /c/statuses", `{"category":"info","text":"hush","priority":"hush"}`, 400, "hush")
		}
		s.service.want(t, "POST /c/runs/none/heartbeat", `{}`, 404, "")
		s.service.want(t, "GET /c/runs/none", "", 404, "")
		s.bearerKey(t, "tenant", `"conversations":["t"]`).want(t, "POST /c/statuses", `{}`, 403, "")
		s.public("swk_hush").want(t, "POST /c/statuses", `{}`, 401, "")
		batch := s.service
		batch.base = s.app.Endpoints().HTTP
		batch.want(t, "POST /v1/statuses", `[{"conversation":"b","status":{}},{"conversation":"c","status":{"category":"info","text":"ok"}}]`, 200, "")
		request(named, "status.gone.info", `{"text":"hush"}`)
		request(named, "status.c._run", `{"op":"get","run":"none"}`)
		request(named, "act.c.named", `{"op":"cancel","run":"none","user":"alice"}`)
		request(limited, "status.c.info", `{"text":"hush","timestamp":"hush"}`)
		request(limited, "status.c._run", `{"op":"end","run":"none","state":"failed"}`)
		testkit.Must(t, named.Publish("status.c.Bad!", []byte(`{"text":"hush"}`)))
		viewer.await(t, "/failures", "Bad!")

		var got []string
		for _, e := range slices.Backward(decodedReply[clusteradmin.Failures](t, viewer, "/failures").Publishes) {
			got = append(got, fmt.Sprintf("%s %s %s %s %d", e.Key, e.Transport, e.Operation, e.Conversation, e.Count))
		}
		want := []string{
			"worker http publish c 2", "worker http run.heartbeat c 1", "tenant http publish c 1", " http publish c 1", "worker http publish b 1",
			"named nats publish gone 1", "named nats run.cancel c 1", "limited nats publish c 1", "limited nats run.end c 1", " nats publish c 1",
		}
		if !slices.Equal(got, want) {
			t.Errorf("got %q\nwant %q", got, want)
		}
		if found := decodedReply[clusteradmin.Failures](t, viewer, "/failures?key=named&conversation=c").Publishes; len(found) != 1 || found[0].Operation != "run.cancel" {
			t.Errorf("the filters select %+v", found)
		}
	})

	t.Run("webhooks", func(t *testing.T) {
		viewer.await(t, "/failures", `{"receiver":"jobs","operation":"run.asked","code":500,"conversation":"c","reason":"HTTP status 500"`)
		repaired.Store(true)
		s.service.want(t, "PUT /c/runs/other", `{}`, 200, "")
		viewer.await(t, "/failures", "last_delivered")
	})
	if reply := viewer.want(t, "GET /failures", "", 200, ""); strings.Contains(reply, "hush") {
		t.Errorf("a payload, token or URL is in %s", reply)
	}

	t.Run("open question", func(t *testing.T) {
		s.service.want(t, "PUT /c/runs/r/questions/later", `{"text":"And?"}`, 200, "")
		runs := decodedReply[struct{ Runs []status.Run }](t, viewer, "/runs?state=waiting").Runs
		if len(runs) != 1 || len(runs[0].Questions) != 1 || runs[0].Questions["q"].Text != "Go?" {
			t.Errorf("%+v", runs)
		}
	})

	t.Run("title, activity and version", func(t *testing.T) {
		manager.want(t, "PUT /conversations/idle", `{"owner":"ida","title":"Quarterly report"}`, 201, "")
		if reply := viewer.want(t, "GET /conversations?activity=true&q=QUARTER", "", 200, `"idle"`); strings.Contains(reply, "activity") {
			t.Errorf("without statuses: %s", reply)
		}
		newest := decodedReply[struct{ Statuses []struct{ Time string } }](t, viewer, "/conversations/c/history?order=newest").Statuses[0]
		viewer.want(t, "GET /conversations?activity=true", "", 200, `"last_activity":"`+newest.Time)
		manager.want(t, "GET /conversations?activity=true", "", 403, "")
		viewer.want(t, "GET /overview", "", 200, `"version":"`)
	})
}
