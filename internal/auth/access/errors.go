package access

import (
	"errors"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
)

// ErrGrantFull is returned when the required and active conversations together exceed what one
// grant may cover.
var ErrGrantFull = errors.New("the requested and active conversations exceed what one grant may cover")

// LimitedError reports that a rate limit rejected a login, a join or a token switch. The limit
// is either limit.FailedLogins, whose hit has already been recorded, or limit.GrantChanges.
type LimitedError struct{ limit.Result }

func (l *LimitedError) Error() string { return clienterr.ReasonLimited(l.Result) }

// Refusal converts an error from this package to a client error. It returns the zero value for
// denials and transient errors.
func Refusal(err error) clienterr.Refusal {
	var limited *LimitedError
	switch {
	case errors.As(err, &limited):
		return clienterr.ByLimit(limited.Result)
	case errors.Is(err, ErrGrantFull):
		return clienterr.GrantFull(session.MaxConversations)
	}
	return clienterr.Refusal{}
}
