package broadcaster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"

	"github.com/statuswire/statuswire/status"
)

// TokenHandler serves the token-url of a page: it replies with the result of SignToken, as plain text.
// user returns the id of the request's logged-in user. If that is empty, the reply is 401. The handler
// does not call the server.
func TokenHandler(secret string, user func(*http.Request) string, opts TokenOptions) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Cache-Control", "no-store")
		id := user(r)
		if id == "" {
			http.Error(w, "log in first", http.StatusUnauthorized)
			return
		}
		token, err := SignToken(secret, status.UserID(id), opts)
		if err != nil {
			failRequest(w, "cannot sign a token", err)
			return
		}
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		w.Header().Set("X-Content-Type-Options", "nosniff")
		fmt.Fprint(w, token)
	})
}

// AnswerHandler receives the server's webhooks, and calls enqueue when a question was answered or has
// expired, so that a job can continue after Job.AskAndRelease. It ignores all other events. secret is
// as for VerifyWebhook.
//
// id is that of the job, also if one of its steps has asked. Every run that asks gets here, so return
// nil for those that are not your jobs. After an error, the server repeats the webhook. It may also do
// so without one, which is harmless to Publisher.Job.
func AnswerHandler(secret string, enqueue func(ctx context.Context, c status.ConversationID, id string) error) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		event, err := VerifyWebhook(secret, r)
		if refusal, ok := errors.AsType[*status.Error](err); ok {
			http.Error(w, refusal.Description, refusal.Code)
			return
		}
		if event.Type == "run.answered" || event.Type == "run.question_expired" {
			err = enqueue(r.Context(), event.Conversation, cmp.Or(event.Parent, event.Run))
		}
		if err != nil {
			failRequest(w, "cannot handle a webhook", err)
			return
		}
		w.WriteHeader(http.StatusNoContent)
	})
}

// failRequest keeps the cause out of the reply.
func failRequest(w http.ResponseWriter, message string, cause error) {
	slog.Error("a request has failed", "reply", message, "error", cause)
	http.Error(w, message, http.StatusInternalServerError)
}
