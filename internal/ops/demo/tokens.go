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

// The demo conversation and its users. NonMember has no access to anything, and shows how
// unauthorized users are rejected.
const (
	Conversation status.ConversationID = "demo"
	Owner        status.UserID         = "alice"
	NonMember    status.UserID         = "mallory"
)

// tokenLifetime is how long the tokens in demo.json are valid.
const tokenLifetime = time.Hour

// Tokens returns a handler that gives the page the demo users' tokens, signed with secret, and
// the path of the data directory, which holds the keys for publishing. The caller must serve it
// to local clients only. Pages from other origins cannot read the response.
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
