// Package demo has the story of the simulated agent that package app plays, and issues
// the tokens that the web page uses to watch it.
package demo

import (
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/internal/platform/keys"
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
// the path of the data directory, which holds the keys for publishing. consoleURL is "" if there
// is no console. The caller must serve it to local clients only. Pages from other origins cannot
// read the response.
func Tokens(secret []byte, dataDir, consoleURL string) http.HandlerFunc {
	type user struct {
		User          status.UserID           `json:"user"`
		Token         string                  `json:"token"`
		Conversations []status.ConversationID `json:"conversations"`
	}
	return func(w http.ResponseWriter, _ *http.Request) {
		var body struct {
			Users     []user `json:"users"`
			Data      string `json:"data"`
			Console   string `json:"console,omitempty"`
			TokenFile string `json:"operator_token_file"`
		}
		body.Console = consoleURL
		body.TokenFile = operatorTokenFile(dataDir)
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

// operatorTokenFile returns the path of the token for the console. A rotated token is in DIR/keys
// even if the keys are kept elsewhere.
func operatorTokenFile(dataDir string) string {
	file := keys.TokenFile(keys.Dir(dataDir), "operator")
	if _, err := os.Stat(file); err != nil {
		return keys.TokenFile(keys.Location(dataDir), "operator")
	}
	return file
}
