package natsws

import (
	"errors"
	"time"

	"github.com/statuswire/statuswire/internal/auth/access"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

// tokenReply is the successful reply to gateway.token.
type tokenReply struct {
	Expires   *time.Time `json:"expires,omitempty"`    // expiry of the new grant, RFC 3339
	ExpiresIn *int       `json:"expires_in,omitempty"` // seconds until then, in case the client's clock is wrong
}

// handleTokenRefresh switches the socket to a new token of the same user. A rejected token
// changes nothing.
func (s *Socket) handleTokenRefresh(reply, token string) {
	g, err := s.RefreshToken(token)
	if err != nil {
		body := s.tokenError(err)
		if reply != "" {
			s.sendReply(reply, body)
		}
		return
	}
	response := tokenReply{}
	if !g.Expires.IsZero() {
		t := g.Expires.UTC()
		left := max(0, int(time.Until(t)/time.Second))
		response.Expires = &t
		response.ExpiresIn = &left
	}
	if body, err := strictjson.Encode(response); err == nil && reply != "" {
		s.sendReply(reply, body)
	}
}

// tokenError returns the reply for a token that was not accepted.
func (s *Socket) tokenError(err error) []byte {
	if denial, ok := errors.AsType[*session.Denial](err); ok && denial.Final {
		return clienterr.JSON(status.ErrUnauthorized.Withf("%s", denial.Reason), 0)
	}
	if r := access.Refusal(err); r.IsRefused() {
		return clienterr.JSON(status.ErrLimited.Withf("%s", r.Reason), r.RetryAfter)
	}
	s.endpoint.opts.Logger.Warn("no authorization decision for token refresh", "remote", s.Remote(), "error", err)
	return clienterr.JSON(status.ErrUnavailable.Withf("%s", clienterr.ReasonUnavailable), 0)
}
