package authcallout

import (
	"context"
	"time"

	"github.com/nats-io/jwt/v2"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/status"
)

// Preview returns the grant that the user would get now for the request, in order to explain
// decisions. The grant is computed as for a login but is not signed, so it gives no access. A
// denial is returned as a *session.Denial. No token is involved, so the expiry is not capped by
// a token's.
func (s *Service) Preview(ctx context.Context, user status.UserID, request session.AccessRequest) (*session.Grant, error) {
	ctx, cancel := context.WithTimeout(ctx, s.opts.Timeout)
	defer cancel()
	g, err := s.completeGrant(ctx, grant{user: user, connectionType: jwt.ConnectionTypeInProcess}, time.Time{}, request)
	if err != nil {
		denial, _ := denialOf(err)
		return nil, &denial
	}
	return session.GrantOf(s.opts.claims("preview", g))
}
