//go:build e2e

package e2e

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/testutil/logtest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestOnlyOperatorsServicesAndWebhooksGetAJobsException(t *testing.T) {
	t.Parallel()
	received := new(logtest.Log)
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(received, r.Body)
	}))
	t.Cleanup(receiver.Close)
	s := startStatuswire(t, "--config", webhookConfig(t, receiver.URL))
	service := newHTTPPublisher(t, s, "c1")
	alice := service.asUser(t, "alice")
	publisher, err := broadcaster.Connect(s.HTTP, service.token)
	testkit.Must(t, err)
	for _, secret := range []string{"hunter2-first", "hunter2-second"} {
		cause := errors.New(secret)
		err := publisher.Job(t.Context(), "c1", "r", func(ctx context.Context, job *broadcaster.Job) (any, error) {
			return nil, job.Step(ctx, "s", func(context.Context, *broadcaster.Job) (any, error) { return nil, cause })
		})
		if err != cause {
			t.Fatalf("the job call gave %v", err)
		}
	}
	testkit.Eventually(t, "the webhooks of both attempts of the job and its step have their errors", func() bool {
		bodies := received.String()
		return strings.Count(bodies, `"error":"hunter2-first"`) == 2 && strings.Count(bodies, `"error":"hunter2-second"`) == 2
	})

	const conversation = "/v1/conversations/c1"
	wantHidden := func(token, request, part string) {
		t.Helper()
		code, reply := s.send(t, token, request, "")
		if code != http.StatusOK || strings.Contains(reply, "hunter2") || !strings.Contains(reply, part) {
			t.Errorf("%s: got %d %s, want %s and no exception", request, code, reply, part)
		}
	}
	wantHidden(alice.token, "POST "+conversation+"/runs/r/cancel", "The job failed.")
	for _, token := range []string{alice.token, s.share(t, "c1").token} {
		wantHidden(token, "GET "+conversation+"/runs/r", "The job failed.")
		wantHidden(token, "GET "+conversation+"/runs/r.s", "The job failed.")
		wantHidden(token, "GET "+conversation+"/runs", `"r.s"`)
		wantHidden(token, "GET "+conversation+"/history", "The job failed.")
	}

	testkit.Must(t, s.Stop())
	s = startStatuswireIn(t, s.DataDir)
	s.wantRunReply(t, "", "GET runs/r", "", `"error":"hunter2-second"`)
	s.wantRunReply(t, "", "GET runs/r", "", `"user_error":"The job failed."`)
	wantContains(t, "run show", s.run(t, "run", "show", "c1", "r"), "hunter2-first", "hunter2-second")
	wantContains(t, "run list", s.run(t, "run", "list", "--json"), "hunter2-second")
}
