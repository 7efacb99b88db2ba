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
func (b *Browser) LogIn(login session.Login, join status.ConversationID) error {
	login.Remote = b.remote
	b.setLogin(login)
	cred, err := b.hub.deps.Access.Login(b.ctx, b, b.id, b.slot, login, join)
	if err != nil {
		return b.refusedLogin(err)
	}
	if !b.attach(cred) {
		return clienterr.End(clienterr.ClosePassing(clienterr.ReasonUnavailable))
	}
	if v := b.slot.LoggedIn(b.Grant().User); v.Refused() {
		return clienterr.End(clienterr.CloseLimited(clienterr.ReasonLimited(v), clienterr.RetryAfterOthers))
	}
	b.startMeters()
	return nil
}

// attach has the browser share the credential's grant. It is false when that has been
// taken back meanwhile.
func (b *Browser) attach(cred *access.Credential) bool {
	cred.Attach(b)
	b.mu.Lock()
	b.credential = cred
	b.mu.Unlock()
	return b.ApplyGrant()
}

// refusedLogin ends the connection with why its login failed.
func (b *Browser) refusedLogin(err error) error {
	var denial *session.Denial
	if errors.As(err, &denial) && denial.Final {
		why := clienterr.CloseDenied(denial.Reason)
		why.User = denial.User
		return clienterr.End(why)
	}
	if r := access.Refusal(err); r.Is() {
		b.noteLimited("", r)
		return clienterr.End(clienterr.CloseLimited(r.Reason, cmp.Or(r.RetryAfter, clienterr.RetryAfterOthers)))
	}
	b.hub.opts.Logger.Warn("no authorization decision for login", "remote", b.remote, "error", err)
	return clienterr.End(clienterr.ClosePassing(clienterr.ReasonUnavailable))
}

func (b *Browser) setLogin(login session.Login) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.login = login
}

// Login implements access.Browser.
func (b *Browser) Login() session.Login {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.login
}

// Switch goes on with a fresh token of the same user, and returns its grant. Errors are
// as of access.Login; what a limit refuses is noted.
func (b *Browser) Switch(token string) (*session.Grant, error) {
	login, old := b.Login(), b.credentialOf()
	login.Token, login.User = strings.TrimRight(token, "\r\n"), ""
	fresh, err := b.hub.deps.Access.SwitchToken(b.ctx, b, b.id, b.slot, old, b.Grant().User, login)
	if err != nil {
		b.noteLimited(status.GatewayToken, access.Refusal(err))
		return nil, err
	}
	if fresh == old {
		return b.Grant(), nil
	}
	b.setLogin(login)
	attached := b.attach(fresh)
	old.Detach(b)
	if !attached {
		b.Close(clienterr.CloseAccessLost())
	}
	return b.Grant(), nil
}

// noteLimited is Note for a limit on logins, but one that has noted it already.
func (b *Browser) noteLimited(subject string, r clienterr.Refusal) {
	if r.Is() && r.Limit != limit.FailedLogins {
		b.Note(subject, r)
	}
}
