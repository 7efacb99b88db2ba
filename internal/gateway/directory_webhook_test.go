package gateway_test

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/gateway"
	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/protocol/webhook"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// webhookSecret signs the directory changes in these tests.
var webhookSecret = webhook.Secrets{[]byte("the secret of the team, long enough")}

// withChangeHandler installs a handler that accepts every signed change except the body "slip".
func withChangeHandler(received chan<- string) func(*gateway.Deps) {
	var inbox webhook.Verifier
	return func(d *gateway.Deps) {
		d.Hear = func(h http.Header, body []byte) error {
			if err := inbox.Verify(time.Now(), webhookSecret, h, body); err != nil {
				return err
			}
			if string(body) == "slip" {
				return errors.New("a slip of the team's")
			}
			received <- string(body)
			return nil
		}
	}
}

// post sends a change, signed with secrets unless that is nil.
func (r *fixture) post(method, body string, secrets webhook.Secrets) (*http.Response, string) {
	r.t.Helper()
	req, err := http.NewRequestWithContext(r.t.Context(), method, r.baseURL()+"/v1/directory/changed", strings.NewReader(body))
	testkit.Must(r.t, err)
	if secrets != nil {
		secrets.Sign(req.Header, rand.Text(), time.Now(), []byte(body))
	}
	return r.send(req)
}

func (r *fixture) send(req *http.Request) (*http.Response, string) {
	r.t.Helper()
	resp, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Do(req)
	testkit.Must(r.t, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	testkit.Must(r.t, err)
	return resp, string(text)
}

func TestDirectoryWebhookRequiresValidSignature(t *testing.T) {
	t.Parallel()
	received := make(chan string, 10)
	r := newFixture(t, gateway.Options{}, withChangeHandler(received))
	if resp, text := r.post("POST", `{"user":"alice"}`, webhookSecret); resp.StatusCode != http.StatusNoContent || text != "" || <-received != `{"user":"alice"}` {
		t.Errorf("valid change: %s %s", resp.Status, text)
	}
	wrong := webhook.Secrets{[]byte("the secret of another, long enough")}
	const unsignedText = "the request signature is missing or invalid"
	for name, tt := range map[string]struct {
		method, body string
		secrets      webhook.Secrets
		code         int
		want         string
	}{
		"not signed":     {"POST", `{}`, nil, 401, unsignedText},
		"wrong secret":   {"POST", `{}`, wrong, 401, unsignedText},
		"a slip":         {"POST", "slip", webhookSecret, 400, "a slip of the team's"},
		"too long":       {"POST", strings.Repeat(" ", 4097), webhookSecret, 413, "the body is too large: shorten it to at most 4096 bytes"},
		"another method": {"GET", "", webhookSecret, 405, `method "GET" is not allowed: use POST`},
	} {
		resp, text := r.post(tt.method, tt.body, tt.secrets)
		if e := status.ErrorOf([]byte(text)); resp.StatusCode != tt.code || e == nil || e.Code != tt.code || e.Description != tt.want {
			t.Errorf("%s: %s %q, want %d %q", name, resp.Status, text, tt.code, tt.want)
		}
	}
	if len(received) > 0 {
		t.Errorf("taken: %s", <-received)
	}
	for reason, n := range map[string]int{"a signature header is missing": 1, "the signature matches no configured secret": 1} {
		if r.log.Count(reason) != n {
			t.Errorf("the log does not say %q:\n%s", reason, r.log)
		}
	}
	events := 0
	for _, rec := range r.auditRecords() {
		events += rec.Count
		if rec.Kind != audit.KindDenied || rec.Reason != unsignedText || rec.Code != 401 || rec.Address != "127.0.0.1" {
			t.Errorf("the audit has %+v", rec)
		}
	}
	if events != 2 {
		t.Errorf("the audit has %d events, want 2", events)
	}
}

// Unsigned requests are throttled. Signed requests from the same address are not.
func TestDirectoryWebhookThrottlesUnsignedRequests(t *testing.T) {
	t.Parallel()
	received := make(chan string, 100)
	r := newFixture(t, gateway.Options{Limits: limit.Options{FailedLogins: limit.Rule{Value: 3}}}, withChangeHandler(received))
	for i := range 10 {
		want := http.StatusUnauthorized
		if i >= 3 {
			want = http.StatusTooManyRequests
		}
		resp, _ := r.post("POST", `{}`, nil)
		if resp.StatusCode != want || (resp.Header.Get("Retry-After") != "") != (i >= 3) || !resp.Close {
			t.Errorf("attempt %d: %s, %v", i, resp.Status, resp.Header)
		}
		if resp, _ := r.post("POST", fmt.Sprint(i), webhookSecret); resp.StatusCode != http.StatusNoContent {
			t.Errorf("signed change %d: %s", i, resp.Status)
		}
	}
	if len(received) != 10 {
		t.Errorf("%d changes were accepted", len(received))
	}
}

func TestDirectoryWebhookIsDisabledWithoutHandler(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	if resp, _ := r.post("POST", `{}`, webhookSecret); resp.StatusCode != http.StatusNotFound {
		t.Errorf("got %s", resp.Status)
	}
}
