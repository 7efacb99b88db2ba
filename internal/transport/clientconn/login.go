package clientconn

import (
	"cmp"
	"errors"
	"strings"

	"github.com/statuswire/statuswire/internal/auth/access"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/status"
)

// LogIn finds the credential of the token and takes its grant, which covers join if that
// is not "". The error is made by clienterr.End.
func (s *Session) LogIn(login session.Login, join status.ConversationID) error {
	login.Remote = s.remote
	s.setLogin(login)
	cred, err := s.hub.deps.Access.Login(s.ctx, s, s.id, s.slot, login, join)
	if err != nil {
		return s.loginError(err)
	}
	if !s.attach(cred) {
		return clienterr.End(clienterr.ClosePassing(clienterr.ReasonUnavailable))
	}
	if v := s.slot.LoggedIn(s.Grant().User); v.Refused() {
		return clienterr.End(clienterr.CloseLimited(clienterr.ReasonLimited(v), clienterr.RetryAfterOthers))
	}
	s.startMeters()
	return nil
}

// attach has the browser share the credential's grant. It is false when that has been
// taken back meanwhile.
func (s *Session) attach(cred *access.Credential) bool {
	cred.Attach(s)
	s.mu.Lock()
	s.credential = cred
	s.mu.Unlock()
	return s.ApplyGrant()
}

// refusedLogin ends the connection with why its login failed.
func (s *Session) loginError(err error) error {
	var denial *session.Denial
	if errors.As(err, &denial) && denial.Final {
		closing := clienterr.CloseDenied(denial.Reason)
		closing.User = denial.User
		return clienterr.End(closing)
	}
	if r := access.Refusal(err); r.Is() {
		s.recordLoginLimit("", r)
		return clienterr.End(clienterr.CloseLimited(r.Reason, cmp.Or(r.RetryAfter, clienterr.RetryAfterOthers)))
	}
	s.hub.opts.Logger.Warn("no authorization decision for login", "remote", s.remote, "error", err)
	return clienterr.End(clienterr.ClosePassing(clienterr.ReasonUnavailable))
}

func (s *Session) setLogin(login session.Login) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.login = login
}

// Login implements access.Browser.
func (s *Session) Login() session.Login {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.login
}

// Switch goes on with a fresh token of the same user, and returns its grant. Errors are
// as of access.Login; what a limit refuses is noted.
func (s *Session) RefreshToken(token string) (*session.Grant, error) {
	login, old := s.Login(), s.currentCredential()
	login.Token, login.User = strings.TrimRight(token, "\r\n"), ""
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
	return s.Grant(), nil
}

// noteLimited is Note for a limit on logins, but one that has noted it already.
func (s *Session) recordLoginLimit(subject string, r clienterr.Refusal) {
	if r.Is() && r.Limit != limit.FailedLogins {
		s.RecordRefusal(subject, r)
	}
}
