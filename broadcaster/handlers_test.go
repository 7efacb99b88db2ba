package broadcaster_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/status"
)

func replyOf(handler http.Handler, r *http.Request) *httptest.ResponseRecorder {
	reply := httptest.NewRecorder()
	handler.ServeHTTP(reply, r)
	return reply
}

func TestTokenHandler(t *testing.T) {
	secret := strings.Repeat("s", 32)
	for _, c := range []struct {
		secret, user string
		code         int
	}{{secret, "ann", 200}, {secret, "", 401}, {"", "ann", 500}} {
		handler := broadcaster.TokenHandler(c.secret, func(*http.Request) string { return c.user }, broadcaster.TokenOptions{})
		reply := replyOf(handler, httptest.NewRequest(http.MethodGet, "/", nil))
		var claims jwt.RegisteredClaims
		_, err := jwt.ParseWithClaims(reply.Body.String(), &claims, func(*jwt.Token) (any, error) { return []byte(secret), nil })
		hasToken := err == nil && claims.Subject == c.user
		if reply.Code != c.code || hasToken != (c.code == 200) || reply.Header().Get("Cache-Control") != "no-store" {
			t.Errorf("%+v got %+v", c, reply)
		}
	}
}

func TestAnswerHandlerEnqueuesOnlyForAnswers(t *testing.T) {
	for _, c := range []struct {
		event, parent, secret string
		failure               error
		code                  int
		enqueued              string
	}{
		{"run.answered", "", webhookSecret, nil, 204, "c1/r"},
		{"run.question_expired", "job", webhookSecret, nil, 204, "c1/job"},
		{"run.restarted", "", webhookSecret, nil, 204, ""},
		{"run.asked", "", webhookSecret, nil, 204, ""},
		{"run.answered", "", webhookSecret, errBoom, 500, "c1/r"},
		{"run.answered", "", strings.Repeat("other", 8), nil, 401, ""},
		{"run.answered", "", "", nil, 500, ""},
	} {
		var enqueued string
		handler := broadcaster.AnswerHandler(c.secret, func(_ context.Context, conversation status.ConversationID, id string) error {
			enqueued = string(conversation) + "/" + id
			return c.failure
		})
		body := fmt.Sprintf(`{"type":%q,"data":{"conversation":"c1","run":"r","parent":%q}}`, c.event, c.parent)
		reply := replyOf(handler, signedWebhook(body, time.Now()))
		if reply.Code != c.code || enqueued != c.enqueued || strings.Contains(reply.Body.String(), "boom") {
			t.Errorf("%+v enqueued %q, and got %d %s", c, enqueued, reply.Code, reply.Body)
		}
	}
}
