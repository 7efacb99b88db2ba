package authcallout

import (
	"fmt"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats.go"
)

// sign builds and signs the user JWT for a grant.
func (s *Service) sign(userNkey string, g grant) (claims *jwt.UserClaims, userJWT string, err error) {
	claims = s.opts.claims(userNkey, g)
	if userJWT, err = claims.Encode(s.signer); err != nil {
		return nil, "", fmt.Errorf("sign the grant: %w", err)
	}
	return claims, userJWT, nil
}

// sendResponse sends nats-server either the user JWT or the reason for the denial. The server
// logs the reason but does not pass it to the client.
func (s *Service) sendResponse(m *nats.Msg, req *jwt.AuthorizationRequestClaims, userJWT, reason string) error {
	c := jwt.NewAuthorizationResponseClaims(req.UserNkey)
	c.Audience = req.Server.ID
	c.Jwt = userJWT
	c.Error = reason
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

// sendEmptyDenial denies a request without the cost of signing: nats-server (2.15.2) treats an
// empty response as a denial.
func (s *Service) sendEmptyDenial(m *nats.Msg) {
	if err := m.Respond(nil); err != nil {
		s.opts.Logger.Warn("authorization: cannot send the response", "error", err)
	}
}
