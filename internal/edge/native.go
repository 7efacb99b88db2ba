package edge

import (
	"context"
	"strings"

	"github.com/nats-io/nats.go/micro"

	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/status"
)

// identifyNative sets the user of a run request from nats-server's own WebSocket listener. Nothing
// else about such a request proves its sender, who may name any reply subject except an
// operator's, so it must carry the user's token.
func (s *Service) identifyNative(j *job, header micro.Headers) error {
	r := &j.request
	if r.verb != status.EdgeRun || s.deps.Identify == nil || !status.CanReply(j.reply, status.ReplyUser) {
		return nil
	}
	token := bearerToken(header)
	if token == "" {
		return status.ErrUnauthorized.Withf(`on the native WebSocket listener, a run request must name its user: add the header "Authorization: Bearer <token>"`)
	}
	ctx, cancel := context.WithTimeout(s.tasks.Context(), s.opts.Timeout)
	defer cancel()
	var err error
	r.user, err = s.deps.Identify(ctx, token)
	r.token = identity.RevocableClaims(token)
	if err == nil && s.deps.ClaimOf != nil {
		r.claim = s.deps.ClaimOf(ctx, token)
	}
	return err
}

func bearerToken(header micro.Headers) string {
	for name := range header {
		scheme, token, _ := strings.Cut(header.Get(name), " ")
		if strings.EqualFold(name, "Authorization") && strings.EqualFold(scheme, "Bearer") {
			return strings.TrimSpace(token)
		}
	}
	return ""
}
