package adminservice

import (
	"context"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/internal/auth/session"
)

// TokenExplainer explains why a login with a token would be accepted or rejected.
type TokenExplainer interface {
	ExplainToken(ctx context.Context, token string) (session.Explanation, error)
}

// whyRequest requests an explanation for a user and subject, or for a token.
type whyRequest struct {
	session.Question
	Token string `json:"token"`
}

// whyToken neither logs nor audits the token, and leaves it out of the reply.
func (s *Service) whyToken(ctx context.Context, r whyRequest) (any, error) {
	switch {
	case r.Question != session.Question{}:
		return nil, admin.ErrBadRequest.Withf("token cannot be combined with user, subject, queue, action or claim")
	case s.opts.Tokens == nil:
		return nil, admin.ErrBadRequest.Withf("this service does not verify tokens")
	}
	return s.opts.Tokens.ExplainToken(ctx, r.Token)
}
