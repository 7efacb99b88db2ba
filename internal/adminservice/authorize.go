package adminservice

import (
	"context"

	"github.com/nats-io/nats.go/micro"

	"github.com/statuswire/statuswire/internal/auth/bearer"
	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/internal/store/kvcache"
)

// isWrite reports whether the endpoint changes stored data. The other endpoints work without a
// quorum.
func (e endpoint) isWrite() bool {
	switch e.verb {
	case "", "show", "list", "overview", "traffic", "failures", "presence", "kick":
		return false
	}
	return true
}

// authorize checks that the key of a request, which may have been queued, is still valid. The
// returned context repeats the check before each attempt of a write.
func (s *Service) authorize(ctx context.Context, e endpoint, r micro.Request) (context.Context, error) {
	guard := s.opts.KeyGuard
	if guard == nil {
		return ctx, nil
	}
	key, revocable := guard.Login(actorOf(ctx))
	// A NATS client can set the header too, but it matches only a bearer key of its own name.
	if hash := r.Headers().Get(credential.HeaderTokenHash); hash != "" {
		key = credential.Key{Name: actorOf(ctx), TokenHash: hash}
		revocable = true
	}
	switch {
	case !revocable:
		return ctx, nil
	case e.isWrite():
		ctx = kvcache.WithPermit(ctx, guard.Permit(key))
		return ctx, kvcache.CheckPermit(ctx)
	case !guard.Valid(key):
		return ctx, bearer.ErrRevoked
	}
	return ctx, nil
}

// enforce delays the reply to a revocation or rotation until no node accepts the old key.
func (s *Service) enforce(ctx context.Context, name keyring.Name) {
	if s.opts.KeyGuard != nil {
		s.opts.KeyGuard.Enforce(ctx, name)
	}
}
