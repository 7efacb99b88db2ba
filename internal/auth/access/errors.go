package access

import (
	"errors"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
)

// ErrGrantFull says that what is needed and in use is more than a grant may cover.
var ErrGrantFull = errors.New("the requested and active conversations exceed what one grant may cover")

// LimitedError is a limit that does not let a login, a join or a fresh token pass now:
// limit.FailedLogins, which is noted already, or limit.GrantChanges.
type LimitedError struct{ limit.Result }

func (l *LimitedError) Error() string { return clienterr.ReasonLimited(l.Result) }

// Refusal is the refusal that an error of this package is; none for a denial, and for
// what is passing.
func Refusal(err error) clienterr.Refusal {
	var limited *LimitedError
	switch {
	case errors.As(err, &limited):
		return clienterr.By(limited.Result)
	case errors.Is(err, ErrGrantFull):
		return clienterr.GrantFull(session.MaxConversations)
	}
	return clienterr.Refusal{}
}
