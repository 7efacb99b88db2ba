package gateway_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/gobwas/ws"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/gateway"
	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/status"
)

// fakePrevalidator rejects tokens by prefix and records the tokens it has seen.
type fakePrevalidator struct {
	mu     sync.Mutex
	tokens []string
}

const (
	forgedReason  = "token has a wrong signature: it was not signed with a configured key"
	expiredReason = "token expired: get a fresh one"
)

func (s *fakePrevalidator) Screen(_ context.Context, token string) (session.Proof, *session.Denial) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.tokens = append(s.tokens, token)
	switch {
	case strings.HasPrefix(token, "forged"):
		return nil, &session.Denial{Reason: forgedReason, Final: true, BadToken: true}
	case strings.HasPrefix(token, "expired"):
		return nil, &session.Denial{Reason: expiredReason, Final: true}
	case strings.HasPrefix(token, "unknown"):
		return nil, &session.Denial{Reason: "the token cannot be checked at the moment: try again"}
	}
	user, _, _ := strings.Cut(token, "/")
	return fakeProof(user), nil
}

type fakeProof status.UserID

func (fakeProof) Conversations() credential.Conversations { return credential.Conversations{} }

func (p fakeProof) User() status.UserID { return status.UserID(p) }

func newPrevalidatingFixture(t *testing.T, opts gateway.Options) (*fixture, *fakePrevalidator) {
	t.Helper()
	s := &fakePrevalidator{}
	return newFixture(t, opts, func(d *gateway.Deps) { d.Screen = s }), s
}

// An invalid token must not cost a callout connection or a login decision.
func TestInvalidTokenSkipsCallout(t *testing.T) {
	t.Parallel()
	r, prevalidator := newPrevalidatingFixture(t, gateway.Options{})
	for _, tt := range []struct {
		token, err string
		code       ws.StatusCode
	}{
		{"forged", "-ERR 'Authorization Violation: " + strings.ReplaceAll(forgedReason, "'", "`") + "'", 1008},
		{"expired", "-ERR 'Authorization Violation: " + expiredReason + "'", 1008},
		{"unknown", "", 1013},
	} {
		b := r.dial()
		b.send(`CONNECT {"auth_token":"` + tt.token + `"}`)
		if errs := b.expectClosed(tt.code); strings.Join(errs, "") != tt.err {
			t.Errorf("%s: got %q, want %q", tt.token, errs, tt.err)
		}
	}
	if got := r.get("c1/history", bearer("forged")).StatusCode; got != http.StatusUnauthorized {
		t.Errorf("over HTTP: %d", got)
	}
	r.waitLimitsReleased()
	if st := r.gateway.Stats(); st.Verdicts != 0 || st.Credentials != 0 || r.callout.count() != 0 {
		t.Errorf("%+v and %d callouts for invalid tokens", st, r.callout.count())
	}
	r.login("alice")
	if st := r.gateway.Stats(); st.Verdicts != 1 || len(prevalidator.tokens) != 5 {
		t.Errorf("%+v after a valid token; pre-validated %q", st, prevalidator.tokens)
	}
	var denied []string
	for _, rec := range r.auditRecords() {
		if rec.Kind == audit.KindDenied {
			denied = append(denied, fmt.Sprintf("%d %s", rec.Code, rec.Reason))
		}
	}
	want := []string{"1008 Authorization Violation: " + forgedReason, "1008 Authorization Violation: " + expiredReason, "401 " + forgedReason}
	if len(denied) != len(want) {
		t.Fatalf("the audit has %q", denied)
	}
	for _, w := range want {
		if !strings.Contains(strings.Join(denied, "\n"), w) {
			t.Errorf("the audit has %q, want %q", denied, w)
		}
	}
}

// A valid token that names a deleted conversation must not cost a full login.
func TestLoginToInaccessibleConversationSkipsCallout(t *testing.T) {
	t.Parallel()
	r, _ := newPrevalidatingFixture(t, gateway.Options{})
	r.members.set("c1", "alice", true)
	b := r.dial()
	b.send(`CONNECT {"auth_token":"alice","user":"c2"}`)
	want := `-ERR 'Authorization Violation: conversation "c2" is not found or not yours'`
	if errs := b.expectClosed(1008); len(errs) != 1 || errs[0] != want {
		t.Errorf("got %q", errs)
	}
	r.members.mu.Lock()
	r.members.err = errors.New("it does not answer")
	r.members.mu.Unlock()
	b = r.dial()
	b.send(`CONNECT {"auth_token":"alice","user":"c1"}`)
	if errs := b.expectClosed(1013); len(errs) != 0 {
		t.Errorf("got %q, want a retryable close without errors", errs)
	}
	if st := r.gateway.Stats(); st.Verdicts != 0 || r.callout.count() != 0 {
		t.Errorf("%+v and %d callouts", st, r.callout.count())
	}
	r.members.mu.Lock()
	r.members.err = nil
	r.members.mu.Unlock()
	b = r.dial()
	b.connect(map[string]any{"auth_token": "alice", "user": "c1"})
	if st := r.gateway.Stats(); st.Verdicts != 1 {
		t.Errorf("%+v", st)
	}
	for _, rec := range r.auditRecords() {
		if rec.Kind == audit.KindDenied && rec.User == "alice" && rec.Code == 1008 {
			return
		}
	}
	t.Error("the denial is not in the audit with its user")
}

// Invalid tokens must not lock out valid ones from the same address. Expired tokens, and logins
// that name a deleted conversation, must not count as failures.
func TestFailedLoginLimitAffectsOnlyInvalidTokens(t *testing.T) {
	t.Parallel()
	r, _ := newPrevalidatingFixture(t, gateway.Options{Limits: limit.Options{FailedLogins: limit.Rule{Value: 3}}})
	received := recordLimitHits(r.gateway)
	r.members.set("c1", "alice", true)
	refuse := func(connect string, code ws.StatusCode) (reason string) {
		t.Helper()
		b := r.dial()
		b.send("CONNECT " + connect)
		errs := b.expectClosed(code)
		return strings.Join(errs, "") + b.closeReason
	}
	for range 10 {
		refuse(`{"auth_token":"expired"}`, 1008)
		refuse(`{"auth_token":"unknown"}`, 1013)
		refuse(`{"auth_token":"alice","user":"deleted"}`, 1008)
		refuse(`{}`, 1008)
		refuse(`{"auth_token":"alice","user":"no.conversation"}`, 1008)
	}
	if got := received.String(); got != "" {
		t.Fatalf("got %s", got)
	}
	connected := r.login("alice/inside")
	connected.sub("_INBOX.>", "1")
	for range 3 {
		refuse(`{"auth_token":"forged"}`, 1008)
	}
	// The address is now over its limit.
	const text = "3 failed logins from this address within a minute: try again in "
	for range 3 {
		if reason := refuse(`{"auth_token":"forged"}`, 1013); !strings.HasPrefix(reason, text) {
			t.Fatalf("another invalid token: %q", reason)
		}
	}
	if resp := r.get("c1/history", bearer("forged")); resp.StatusCode != 429 || resp.Header.Get("Retry-After") == "" {
		t.Errorf("over HTTP: %s %v", resp.Status, resp.Header)
	}
	refresh := func(token, want string) {
		t.Helper()
		connected.send(fmt.Sprintf("PUB gateway.token _INBOX.1 %d", len(token)), token)
		if got := connected.expectMsg("_INBOX.1 1 "); !strings.Contains(got, want) {
			t.Fatalf("got %s, want %s", got, want)
		}
	}
	refresh("forged", `"code":429,"err_code":20206,"description":"3 failed logins`)
	refresh("expired", `"code":401`)
	refresh("alice/fresh", `"expires"`)
	if reason := refuse(`{"auth_token":"expired"}`, 1008); !strings.Contains(reason, expiredReason) {
		t.Errorf("expired token: %q", reason)
	}
	r.login("bob")
	r.login("alice").sub("status.c1.engine", "1")
	if resp := r.get("c1/history", bearer("mallory")); resp.StatusCode != http.StatusNotFound && resp.StatusCode != http.StatusForbidden {
		t.Errorf("a good token over HTTP: %s", resp.Status)
	}
	if got := received.String(); strings.Count(got, "failed_logins 127.0.0.1 ") != 5 {
		t.Errorf("got %s", got)
	}
}

func TestRejectedTokenRefreshCountsAsFailedLogin(t *testing.T) {
	t.Parallel()
	r, _ := newPrevalidatingFixture(t, gateway.Options{Limits: limit.Options{FailedLogins: limit.Rule{Value: 2}}})
	b := r.login("alice")
	b.sub("_INBOX.>", "1")
	for i, want := range []string{`"code":401`, `"code":401`, `"code":429,"err_code":20206,"description":"2 failed logins from this address within a minute`} {
		token := fmt.Sprintf("forged/%d", i)
		b.send(fmt.Sprintf("PUB gateway.token _INBOX.1 %d", len(token)), token)
		if got := b.expectMsg("_INBOX.1 1 "); !strings.Contains(got, want) {
			t.Fatalf("got %s, want %s", got, want)
		}
	}
	b.send("PING") // the socket stays open
	b.expect("PONG")
}

// The audit record has the close code for a WebSocket and the HTTP status for a request.
func TestThrottledLoginIsAudited(t *testing.T) {
	t.Parallel()
	r, _ := newPrevalidatingFixture(t, gateway.Options{Limits: limit.Options{FailedLogins: limit.Rule{Value: 1}}})
	for _, code := range []ws.StatusCode{1008, 1013} {
		b := r.dial()
		b.send(`CONNECT {"auth_token":"forged"}`)
		b.expectClosed(code)
	}
	r.get("c1/history", bearer("forged"))
	codes := map[int]bool{}
	for _, rec := range r.auditRecords() {
		if rec.Kind == audit.KindLimited && rec.Limit == string(limit.FailedLogins) {
			codes[rec.Code] = true
		}
	}
	if !codes[1013] || !codes[429] || len(codes) != 2 {
		t.Errorf("codes %v", codes)
	}
}
