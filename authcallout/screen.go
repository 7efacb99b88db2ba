package authcallout

import (
	"context"
	"runtime/debug"

	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/status"
)

// Screen pre-validates a token before a login is decided. It returns a proof that the token is
// valid, or the denial that any login with it would get. Denials are counted in Stats.
func (s *Service) Screen(ctx context.Context, token string) (verified session.Proof, denial *session.Denial) {
	defer func() {
		if p := recover(); p != nil {
			s.opts.Logger.Error("authorization: the verifier panicked", "panic", p, "stack", string(debug.Stack()))
			verified = nil
			denial = s.recordScreenDenial(errWorkerFailed)
		}
	}()
	ctx, cancel := context.WithTimeout(ctx, s.opts.Timeout)
	defer cancel()
	id, err := s.identify(ctx, token)
	if err != nil {
		return nil, s.recordScreenDenial(err)
	}
	return &proof{service: s, token: token, identity: id}, nil
}

// proof records that Screen verified a token.
type proof struct {
	service  *Service
	token    string
	identity identity.Identity
}

// User implements session.Proof.
func (p *proof) User() status.UserID { return p.identity.User }

// Conversations implements session.Proof.
func (p *proof) Conversations() credential.Conversations { return p.identity.Conversations }

// verifiedIdentity returns the identity from the login's proof, if this service issued the
// proof for the same token.
func (s *Service) verifiedIdentity(login session.Login) (identity.Identity, bool) {
	p, ok := login.Proof.(*proof)
	if !ok || p.service != s || p.token != login.Token {
		return identity.Identity{}, false
	}
	return p.identity, true
}

func (s *Service) recordScreenDenial(err error) *session.Denial {
	d, cause := denialOf(err)
	s.counters.addDecision(Verdict{Denial: &d, Cause: cause})
	s.opts.Logger.Debug("authorization denied during token pre-validation", "cause", string(cause), "error", err)
	return &d
}
