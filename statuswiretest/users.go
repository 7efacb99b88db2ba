package statuswiretest

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/auth/directory/external"
	"github.com/statuswire/statuswire/internal/auth/directory/tokenclaim"
	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/internal/worker/apiclient"
	"github.com/statuswire/statuswire/status"
)

// users has what the tokens of a server's users are made from.
type users struct {
	tokens            identity.Options
	developmentSecret []byte
	directory         external.Options

	mu      sync.Mutex                                // guards members
	members map[status.ConversationID][]status.UserID // only if tokens give access
}

func (s *Server) tokensGiveAccess() bool { return s.users.directory.Kind == external.Token }

// CreateConversation creates a conversation that its owner and its members may see. With the directory
// kind token, it adds the conversation to the tokens that UserToken returns for them from now on.
func (s *Server) CreateConversation(c status.ConversationID, owner status.UserID, members ...status.UserID) {
	s.t.Helper()
	if !s.tokensGiveAccess() {
		_, err := s.Publisher.PutConversation(context.Background(), broadcaster.Conversation{ID: c, Owner: owner, Members: members})
		s.must("create a conversation", err)
		return
	}
	_, err := status.ParseConversationID(string(c))
	s.must("create a conversation", err)
	s.users.mu.Lock()
	defer s.users.mu.Unlock()
	s.users.members[c] = append([]status.UserID{owner}, members...)
}

// UserToken returns a token with which a client logs in as the user. If the test has configured its own
// Token.Issuers, one of them must have an HS256 secret.
func (s *Server) UserToken(user status.UserID) string {
	s.t.Helper()
	s.users.mu.Lock()
	all := slices.Sorted(maps.Keys(s.users.members))
	s.users.mu.Unlock()
	return s.sign(user, all)
}

// sign returns a token for those of the conversations from which CreateConversation has not left the user out.
func (s *Server) sign(user status.UserID, conversations []status.ConversationID) string {
	s.t.Helper()
	var claims map[string]any
	if s.tokensGiveAccess() {
		entries := []string{}
		for _, c := range conversations {
			if s.admits(c, user) {
				entries = append(entries, string(c))
			}
		}
		claims = tokenclaim.ClaimsWith(s.users.directory.Token, entries)
	}
	token, err := identity.IssueAs(s.users.tokens, user, time.Hour, time.Now(), claims)
	if err != nil && !s.tokensGiveAccess() { // the server then refuses the token
		token, err = identity.Issue(s.users.developmentSecret, user, time.Hour, time.Now())
	}
	s.must("sign a token", err)
	return token
}

func (s *Server) admits(c status.ConversationID, user status.UserID) bool {
	s.users.mu.Lock()
	defer s.users.mu.Unlock()
	members, isCreated := s.users.members[c]
	return !isCreated || slices.Contains(members, user)
}

// requestAs sends a request with a token of the user. If tokens give access, no key can act for a user.
func (s *Server) requestAs(user status.UserID, c status.ConversationID, request status.RunRequest) error {
	s.t.Helper()
	connections := &http.Transport{}
	defer connections.CloseIdleConnections()
	server := apiclient.Server{URL: s.URL, Token: s.sign(user, []status.ConversationID{c}), Client: &http.Client{Transport: connections}}
	transport := apiclient.NewHTTP(func() (apiclient.Server, error) { return server, nil })
	ctx, cancel := context.WithTimeout(context.Background(), waitLimit)
	defer cancel()
	_, err := apiclient.Client{Transport: transport, Conversation: c}.Do(ctx, request)
	return err
}
