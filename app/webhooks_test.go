package app_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/internal/delivery/webhooks"
	"github.com/statuswire/statuswire/internal/protocol/webhook"
	"github.com/statuswire/statuswire/internal/runs"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestEveryRunEventIsWebhook(t *testing.T) {
	t.Parallel()
	secrets := webhook.Secrets{[]byte("a secret of more than 24 bytes")}
	var verifier webhook.Verifier
	type event struct {
		Type      string
		Timestamp time.Time
		Data      json.RawMessage
	}
	events := make(chan event, 100)
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		var e event
		if err := verifier.Verify(time.Now(), secrets, r.Header, body); err != nil || json.Unmarshal(body, &e) != nil || e.Timestamp.IsZero() {
			t.Errorf("%v: %s", err, body)
		}
		events <- e
	}))
	t.Cleanup(receiver.Close)
	s := startRunsServer(t, app.Options{Webhooks: []webhooks.Receiver{{URL: receiver.URL, Secrets: secrets}}})

	const run = "/c/runs/jobs%2Fdeploy.0"
	s.service.want(t, "PUT "+run, `{"title":"private"}`, 200, "")
	s.service.want(t, "PUT "+run+"/questions/q:1", `{"text":"private","metadata":{"run":"private"}}`, 200, "")
	s.alice.want(t, "POST "+run+"/questions/q:1/answer", `{"value":"private"}`, 200, "")
	s.alice.want(t, "POST "+run+"/questions/q:1/answer", `{"value":"private"}`, 200, "") // a retry is no event
	s.service.want(t, "PUT "+run, `{"attempt":2,"resume":true}`, 200, "")
	s.service.want(t, "PUT "+run+"/questions/q2", `{"text":"private","timeout":"100ms","attempt":2}`, 200, "")
	s.service.want(t, "GET "+run+"?wait=60s&rev=6", "", 200, `"expired"`)
	s.bob.want(t, "POST "+run+"/cancel", "", 200, "")
	s.service.want(t, "POST "+run+"/end", `{"state":"cancelled","error":"stopped","attempt":2}`, 200, "")

	var got, want []string
	for _, e := range [][2]string{
		{"run.started", `"attempt":1,"rev":1,"state":"running"`},
		{"run.asked", `"attempt":1,"rev":2,"state":"waiting","question":"q:1"`},
		{"run.answered", `"attempt":1,"rev":3,"state":"running","question":"q:1","user":"alice"`},
		{"run.restarted", `"attempt":2,"rev":5,"state":"running"`},
		{"run.asked", `"attempt":2,"rev":6,"state":"waiting","question":"q2"`},
		{"run.question_expired", `"attempt":2,"rev":7,"state":"running","question":"q2"`},
		{"run.cancel_requested", `"attempt":2,"rev":8,"state":"running","user":"bob"`},
		{"run.ended", `"attempt":2,"rev":9,"state":"cancelled","error":"stopped"`},
	} {
		want = append(want, fmt.Sprintf(`%s {"conversation":"c","run":"jobs/deploy.0",%s}`+"\n", e[0], e[1]))
	}
	testkit.Eventually(t, "all events have arrived", func() bool { return len(events) >= len(want) })
	for len(events) > 0 {
		e := <-events
		got = append(got, fmt.Sprintf("%s %s\n", e.Type, e.Data))
	}
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	for _, kind := range runs.EventKinds() {
		if !slices.Contains(webhooks.Types(), webhooks.TypePrefix+kind) {
			t.Errorf("a receiver cannot select the event %s", kind)
		}
	}
}
