package authcallout

import (
	"fmt"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats.go"
)

// sign makes the user JWT of a grant.
func (s *Service) sign(userNkey string, g grant) (claims *jwt.UserClaims, userJWT string, err error) {
	claims = s.opts.claims(userNkey, g)
	if userJWT, err = claims.Encode(s.signer); err != nil {
		return nil, "", fmt.Errorf("sign the grant: %w", err)
	}
	return claims, userJWT, nil
}

// answer sends the server its answer: the user JWT, or why there is none, which
// the server logs and keeps from the client.
func (s *Service) sendResponse(m *nats.Msg, req *jwt.AuthorizationRequestClaims, userJWT, reason string) error {
	c := jwt.NewAuthorizationResponseClaims(req.UserNkey)
	c.Audience = req.Server.ID
	c.Jwt, c.Error = userJWT, reason
	token, err := c.Encode(s.signer)
	if err != nil {
		return fmt.Errorf("sign the response: %w", err)
	}
	data := []byte(token)
	if req.Server.XKey != "" {
		if data, err = s.deps.XKey.Seal(data, req.Server.XKey); err != nil {
			return fmt.Errorf("encrypt the response: %w", err)
		}
	}
	if err := m.Respond(data); err != nil {
		return fmt.Errorf("send the response: %w", err)
	}
	return nil
}

// refuse denies without the cost of a signature: nats-server takes an empty
// answer for a denial (2.15.2).
func (s *Service) sendEmptyDenial(m *nats.Msg) {
	if err := m.Respond(nil); err != nil {
		s.opts.Logger.Warn("authorization: cannot send the response", "error", err)
	}
}
