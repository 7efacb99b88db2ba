package adminservice

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/auth/sharelink"
	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/platform/options"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/status"
)

type shareRequest struct {
	ID        status.ConversationID `json:"id"`
	Run       string                `json:"run"`
	ExpiresIn string                `json:"expires_in"`
}

// unshareRequest is also its reply, which has only the link's id.
type unshareRequest struct {
	ID   status.ConversationID `json:"id"`
	Link string                `json:"link"` // its id, URL or token
}

type unshareAllRequest struct {
	ID status.ConversationID `json:"id"`
}

type unshareAllResponse struct {
	ID      status.ConversationID `json:"id"`
	Revoked int                   `json:"revoked"`
}

func (s *Service) share(ctx context.Context, r shareRequest) (any, error) {
	lifetime, err := options.ParseDuration(cmp.Or(r.ExpiresIn, sharelink.DefaultLifetime.String()))
	switch {
	case !s.opts.TokensAreOurs:
		return nil, admin.ErrBadRequest.Withf("only your authorization service can grant access, because callout { external: true } is set")
	case err != nil || lifetime <= 0 || lifetime > sharelink.MaxLifetime:
		return nil, admin.ErrBadRequest.Withf(`expires_in is %s: use a duration of up to "90d"`, status.Quote(r.ExpiresIn))
	case r.Run != "" && !status.ValidRunID(r.Run):
		return nil, admin.ErrBadRequest.Withf("run is %s: use 1 to 256 bytes of text without control characters", status.Quote(r.Run))
	}
	if err := s.checkExists(ctx, r.ID); err != nil {
		return nil, err
	}
	link, err := s.opts.Links.Share(ctx, sharelink.Request{Conversation: r.ID, Run: r.Run, Expires: time.Now().Add(lifetime), By: actorOf(ctx)})
	if err != nil {
		return nil, err
	}
	s.recordChange(ctx, audit.KindLinkCreated, r.ID, credential.LinkUser(link.ID), link.AuditReason())
	return link, nil
}

// endLinksOf ends the links that a revoked key has made. Its role is empty if that is no longer known.
func (s *Service) endLinksOf(ctx context.Context, key keyring.Key) error {
	mayHaveLinks := key.ManageConversations || slices.Contains([]keyring.Role{"", keyring.RoleOperator, keyring.RoleManager}, key.Role)
	if s.opts.Links == nil || !mayHaveLinks {
		return nil
	}
	return s.opts.Links.EndWithKey(ctx, key.Name)
}

func (s *Service) unshare(ctx context.Context, r unshareRequest) (any, error) {
	if _, err := status.ParseConversationID(string(r.ID)); err != nil {
		return nil, admin.ErrInvalid.Withf("%s", err)
	}
	err := sharelink.ErrNoSuchLink
	id, _, ok := sharelink.ParseReference(r.Link)
	if ok {
		err = s.opts.Links.Revoke(ctx, r.ID, id, actorOf(ctx))
	}
	if errors.Is(err, sharelink.ErrNoSuchLink) { // it is not quoted, because it may be the secret
		return nil, admin.ErrNotFound.Withf("conversation %q has no link with this id: use the link's URL, or the id of %d characters that came with it", r.ID, credential.LinkIDLength)
	}
	if err != nil {
		return nil, err
	}
	s.recordChange(ctx, audit.KindLinkRevoked, r.ID, credential.LinkUser(id), "")
	return unshareRequest{ID: r.ID, Link: id}, nil
}

func (s *Service) unshareAll(ctx context.Context, r unshareAllRequest) (any, error) {
	if _, err := status.ParseConversationID(string(r.ID)); err != nil {
		return nil, admin.ErrInvalid.Withf("%s", err)
	}
	n, err := s.opts.Links.RevokeAll(ctx, r.ID, actorOf(ctx))
	if err != nil {
		return nil, err
	}
	s.recordChange(ctx, audit.KindLinkRevoked, r.ID, "", fmt.Sprintf("all links (%d)", n))
	return unshareAllResponse{ID: r.ID, Revoked: n}, nil
}
