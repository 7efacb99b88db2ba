package authcallout

import (
	"context"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/status"
)

// CheckToken returns the token's user, or the denial that a login with it would get. Unlike
// Screen it counts and logs nothing.
func (s *Service) CheckToken(ctx context.Context, token string) (status.UserID, *session.Denial) {
	id, err := s.identify(ctx, token)
	if err != nil {
		d, _ := denialOf(err)
		return id.User, &d
	}
	return id.User, nil
}
