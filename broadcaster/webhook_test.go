package broadcaster_test

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/delivery/webhooks"
	"github.com/statuswire/statuswire/internal/protocol/webhook"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

const webhookSecret = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw"

var webhookSecrets = get(webhook.ParseSecrets([]byte(webhookSecret)))

func TestVerifyWebhookOfServer(t *testing.T) {
	t.Parallel()
	answers := make(chan broadcaster.WebhookEvent, 1)
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		event, err := broadcaster.VerifyWebhook("the secret from before a rotation\n"+webhookSecret+"\n", r)
		if err != nil {
			t.Error(err)
		}
		if err != nil || event.Type == "run.answered" {
			answers <- event
		}
	}))
	t.Cleanup(receiver.Close)
	s, ctx := startServer(app.Options{Webhooks: []webhooks.Receiver{{URL: receiver.URL, Secrets: webhookSecrets}}}), t.Context()
	t.Cleanup(s.stop)
	p := get(broadcaster.Connect(s.app.Endpoints().HTTP, s.newToken("worker")))
	get(p.QueueRun(ctx, "c1", "job", broadcaster.RunOptions{}))
	step := get(p.StartRun(ctx, "c1", "step", broadcaster.RunOptions{Parent: "job", Attempt: 2}))
	get(step.AskWithoutWaiting(ctx, broadcaster.Question{ID: "q", Text: "Go?"}))
	testkit.Must(t, step.Detach(ctx))
	state := get(p.AnswerRun(ctx, "c1", "step", broadcaster.UserAnswer{User: "ann", Question: "q", Value: "yes"}))
	got := <-answers
	want := broadcaster.WebhookEvent{
		ID: got.ID, Type: "run.answered", Timestamp: got.Timestamp, Conversation: "c1", Run: "step", Attempt: 2, Rev: state.Rev,
		State: status.RunRunning, Question: "q", User: "ann", Parent: "job", Queued: true,
	}
	if got != want || got.ID == "" || got.Timestamp.IsZero() {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}
}

func signedWebhook(body string, at time.Time) *http.Request {
	r := httptest.NewRequest(http.MethodPost, "/", strings.NewReader(body))
	exitOn(webhookSecrets.Sign(r.Header, "id", at, []byte(body)))
	return r
}

func TestServerAndVerifyWebhookReadSecretAlike(t *testing.T) {
	t.Parallel()
	const pasted, body = "\ufeff" + webhookSecret + "\r\n", `{"type":"run.ended"}`
	r := httptest.NewRequest(http.MethodPost, "/", strings.NewReader(body))
	testkit.Must(t, get(app.ParseWebhookSecrets(pasted)).Sign(r.Header, "id", time.Now(), []byte(body)))
	testkit.Must(t, errorOnly(broadcaster.VerifyWebhook(pasted, r)))
}

func TestVerifyWebhookRejections(t *testing.T) {
	t.Parallel()
	const body = `{"type":"run.ended","data":{"run":"r"}}`
	changed := signedWebhook(body, time.Now())
	changed.Body = io.NopCloser(strings.NewReader(body + " "))
	for name, tt := range map[string]struct {
		secret  string
		request *http.Request
		want    error
	}{
		"valid":          {webhookSecret, signedWebhook(body, time.Now()), nil},
		"another secret": {strings.Repeat("x", 24), signedWebhook(body, time.Now()), status.ErrUnauthorized},
		"changed":        {webhookSecret, changed, status.ErrUnauthorized},
		"old":            {webhookSecret, signedWebhook(body, time.Now().Add(-6*time.Minute)), status.ErrUnauthorized},
		"unsigned":       {webhookSecret, &http.Request{}, status.ErrUnauthorized},
		"no event":       {webhookSecret, signedWebhook("{}", time.Now()), status.ErrBadRequest},
	} {
		if _, err := broadcaster.VerifyWebhook(tt.secret, tt.request); !errors.Is(err, tt.want) {
			t.Errorf("%s: got %v, want %v", name, err, tt.want)
		}
	}
	if _, err := broadcaster.VerifyWebhook("", signedWebhook(body, time.Now())); err == nil {
		t.Error("an empty secret is accepted")
	}
}

func FuzzVerifyWebhook(f *testing.F) {
	f.Add([]byte(`{"type":"run.ended","data":{"attempt":2}}`), "v1,AAAA")
	f.Fuzz(func(t *testing.T, body []byte, signature string) {
		r := signedWebhook(string(body), time.Now())
		if event, err := broadcaster.VerifyWebhook(webhookSecret, r); err == nil && (event.ID != "id" || event.Type == "") {
			t.Errorf("got %+v", event)
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
		r.Header.Set(webhook.HeaderSignature, signature)
		if _, err := broadcaster.VerifyWebhook(webhookSecret, r); !errors.Is(err, status.ErrUnauthorized) {
			t.Errorf("with the signature %q: %v", signature, err)
		}
	})
}
