// Package demo publishes the statuses of a simulated agent to a demo conversation, and issues
// the tokens that the web page uses to watch it.
package demo

import (
	"encoding/json"
	"net/http"
	"path/filepath"
	"time"

	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/status"
)

// The conversation and its users. The stranger owns nothing: what the demo refuses to
// that user, it refuses to everybody else.
const (
	Conversation status.ConversationID = "demo"
	Owner        status.UserID         = "alice"
	NonMember    status.UserID         = "mallory"
)

// tokenLifetime is how long a token of demo.json holds.
const tokenLifetime = time.Hour

// Tokens hands the users' tokens, signed with the secret, to the page, and says where the
// server's data is, with the keys to publish. Whoever serves it keeps it to this machine;
// a page of another origin cannot read the answer.
func Tokens(secret []byte, dataDir string) http.HandlerFunc {
	type user struct {
		User          status.UserID           `json:"user"`
		Token         string                  `json:"token"`
		Conversations []status.ConversationID `json:"conversations"`
	}
	return func(w http.ResponseWriter, _ *http.Request) {
		var body struct {
			Users []user `json:"users"`
			Data  string `json:"data"`
		}
		if path, err := filepath.Abs(dataDir); err == nil {
			body.Data = path
		}
		for _, u := range []user{
			{User: Owner, Conversations: []status.ConversationID{Conversation}},
			{User: NonMember, Conversations: []status.ConversationID{}},
		} {
			token, err := identity.Issue(secret, u.User, tokenLifetime, time.Now())
			if err != nil {
				http.Error(w, "cannot create a token", http.StatusInternalServerError)
				return
			}
			u.Token = token
			body.Users = append(body.Users, u)
		}
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("Cache-Control", "no-store")
		_ = json.NewEncoder(w).Encode(body)
	}
}
