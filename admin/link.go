package admin

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/auth/revocation"
	"github.com/statuswire/statuswire/internal/auth/sharelink"
	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/platform/duration"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/status"
)

type shareRequest struct {
	ID        status.ConversationID `json:"id"`
	Run       string                `json:"run"`
	ExpiresIn string                `json:"expires_in"`
}

// unshareRequest is also its reply.
type unshareRequest struct {
	ID   status.ConversationID `json:"id"`
	Link string                `json:"link"`
}

func (s *Service) share(ctx context.Context, r shareRequest) (any, error) {
	lifetime, err := duration.Parse(cmp.Or(r.ExpiresIn, sharelink.DefaultLifetime.String()))
	switch {
	case !s.opts.TokensAreOurs:
		return nil, ErrBadRequest.Withf("only your authorization service can grant access, because callout { external: true } is set")
	case err != nil || lifetime <= 0 || lifetime > sharelink.MaxLifetime:
		return nil, ErrBadRequest.Withf(`expires_in is %s: use a duration of up to "90d"`, status.Quote(r.ExpiresIn))
	case r.Run != "" && !status.ValidRunID(r.Run):
		return nil, ErrBadRequest.Withf("run is %s: use 1 to 256 bytes of text without control characters", status.Quote(r.Run))
	}
	if err := s.checkExists(ctx, r.ID); err != nil {
		return nil, err
	}
	link, err := s.opts.Links.Create(ctx, r.ID, r.Run, time.Now().Add(lifetime))
	if err != nil {
		return nil, err
	}
	s.recordChange(ctx, audit.KindLinkCreated, r.ID, credential.LinkUser(link.ID), "expires at "+link.ExpiresAt.Format(time.RFC3339))
	return link, nil
}

func (s *Service) unshare(ctx context.Context, r unshareRequest) (any, error) {
	if id, ok := credential.LinkOf(status.UserID(r.Link)); ok { // as the audit log names it
		r.Link = id
	}
	r.Link = strings.ToUpper(r.Link)
	if err := s.checkExists(ctx, r.ID); err != nil {
		return nil, err
	}
	switch isLink, err := s.opts.Links.IsFor(ctx, r.ID, r.Link); {
	case err != nil:
		return nil, err
	case !isLink: // it is not quoted, because it may be the secret
		return nil, ErrNotFound.Withf("conversation %q has no link with this id: use the id of %d characters that came with the link", r.ID, credential.LinkIDLength)
	}
	user, now := credential.LinkUser(r.Link), time.Now()
	if _, err := s.opts.Revocations.Take(ctx, revocation.Entry{User: user, Before: now, Until: now.Add(sharelink.MaxLifetime), By: actorOf(ctx)}); err != nil {
		return nil, err
	}
	s.recordChange(ctx, audit.KindLinkRevoked, r.ID, user, "")
	return r, nil
}
