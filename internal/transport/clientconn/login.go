package clientconn

import (
	"cmp"
	"errors"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/auth/access"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/status"
)

// LogIn authenticates the token and adopts its credential's grant, which covers join unless
// that is empty. Errors are created by clienterr.End.
func (s *Session) LogIn(login session.Login, join status.ConversationID) error {
	s.roundTrip = time.Since(s.openedAt)
	login.Remote = s.remote
	s.setLogin(login)
	cred, err := s.hub.deps.Access.Login(s.ctx, s, s.id, s.slot, login, join)
	if err != nil {
		return s.loginError(err)
	}
	if !s.attach(cred) {
		return clienterr.End(clienterr.CloseTransient(clienterr.ReasonUnavailable))
	}
	if v := s.slot.LoggedIn(s.Grant().User); v.Refused() {
		return clienterr.End(clienterr.CloseLimited(clienterr.ReasonLimited(v), clienterr.DefaultRetryAfter))
	}
	s.startMeters()
	return nil
}

// attach makes the session share the credential's grant. It returns false if the grant has
// already been revoked.
func (s *Session) attach(cred *access.Credential) bool {
	cred.Attach(s)
	s.mu.Lock()
	s.credential = cred
	s.mu.Unlock()
	return s.ApplyGrant()
}

// loginError converts a login failure to an error that closes the connection with the reason.
func (s *Session) loginError(err error) error {
	if denial, ok := errors.AsType[*session.Denial](err); ok && denial.Final {
		closing := clienterr.CloseDenied(denial.Reason)
		closing.User = denial.User
		return clienterr.End(closing)
	}
	if r := access.Refusal(err); r.IsRefused() {
		s.recordLoginLimit("", r)
		return clienterr.End(clienterr.CloseLimited(r.Reason, cmp.Or(r.RetryAfter, clienterr.DefaultRetryAfter)))
	}
	s.hub.opts.Logger.Warn("no authorization decision for login", "remote", s.remote, "error", err)
	return clienterr.End(clienterr.CloseTransient(clienterr.ReasonUnavailable))
}

func (s *Session) setLogin(login session.Login) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.login = login
}

// Login returns the details that the client logged in with.
func (s *Session) Login() session.Login {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.login
}

// Claim returns the conversations that the client's current token lists.
func (s *Session) Claim() credential.Conversations {
	if c := s.currentCredential(); c != nil {
		return c.Claim()
	}
	return credential.Conversations{}
}

// RefreshToken switches to a new token of the same user and returns its grant. Errors are those
// of a login. Limit refusals are audited.
func (s *Session) RefreshToken(token string) (*session.Grant, error) {
	login := s.Login()
	old := s.currentCredential()
	login.Token = strings.TrimRight(token, "\r\n")
	login.User = ""
	fresh, err := s.hub.deps.Access.SwitchToken(s.ctx, s, s.id, s.slot, old, s.Grant().User, login)
	if err != nil {
		s.recordLoginLimit(status.GatewayToken, access.Refusal(err))
		return nil, err
	}
	if fresh == old {
		return s.Grant(), nil
	}
	s.setLogin(login)
	attached := s.attach(fresh)
	old.Detach(s)
	if !attached {
		s.Close(clienterr.CloseAccessLost())
	}
	s.awaitSettled()
	return s.Grant(), nil
}

// recordLoginLimit records a refusal by a login limit. It skips the failed-logins limit, which
// records its own hits.
func (s *Session) recordLoginLimit(subject string, r clienterr.Refusal) {
	if r.IsRefused() && r.Limit != limit.FailedLogins {
		s.RecordRefusal(subject, r)
	}
}
