package adminservice

import (
	"cmp"
	"context"
	"encoding/json"
	"time"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/internal/auth/revocation"
	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/status"
)

// Revocations stores user blocks and token revocations. Take adds an entry and GiveBack removes
// one.
type Revocations interface {
	Take(context.Context, revocation.Entry) (revocation.Entry, error)
	GiveBack(context.Context, revocation.Entry) (bool, error)
	// Users lists blocked users and Revocations lists token revocations. Each page starts after
	// the given entry.
	Users(after revocation.Entry, limit int) []revocation.Entry
	Revocations(after revocation.Entry, limit int) []revocation.Entry
	Blocked(status.UserID) (revocation.Entry, bool)
	IssuedAtCutoff(status.UserID) time.Time
}

func (s *Service) blockUser(ctx context.Context, r admin.BlockRequest) (any, error) {
	e, err := s.opts.Revocations.Take(ctx, revocation.Entry{User: r.User, Reason: r.Reason, Message: r.Message, By: actorOf(ctx)})
	if err != nil {
		return nil, err
	}
	detail := cmp.Or(e.Reason, "no reason given")
	if e.Message != "" {
		detail += "; message to the user: " + e.Message
	}
	s.recordChange(ctx, audit.KindUserBlocked, "", e.User, detail)
	return admin.RevocationResponse{Revocation: e}, nil
}

func (s *Service) unblockUser(ctx context.Context, r admin.BlockRequest) (any, error) {
	if _, err := status.ParseUserID(string(r.User)); err != nil {
		return nil, admin.ErrBadRequest.Withf("%s", err)
	}
	existed, err := s.opts.Revocations.GiveBack(ctx, revocation.Block(r.User))
	if err == nil && existed {
		s.recordChange(ctx, audit.KindUserUnblocked, "", r.User, "")
	}
	return admin.GivenBackResponse{Was: existed}, err
}

func (s *Service) revokeToken(ctx context.Context, r revocation.Request) (any, error) {
	if !s.opts.TokensAreOurs {
		return nil, admin.ErrBadRequest.Withf("only the authorization service can revoke its tokens, because callout { external: true } is set; you can block the user instead")
	}
	e, err := r.Entry(time.Now(), actorOf(ctx))
	if err != nil {
		return nil, err
	}
	if e, err = s.opts.Revocations.Take(ctx, e); err != nil {
		return nil, err
	}
	detail := "token " + status.Quote(e.TokenID)
	if e.User != "" {
		detail = "tokens issued before " + e.Before.Format(time.RFC3339)
	}
	s.recordChange(ctx, audit.KindTokenRevoked, "", e.User, detail+"; kept until "+e.Until.Format(time.RFC3339))
	return admin.RevocationResponse{Revocation: e}, nil
}

func (s *Service) restoreToken(ctx context.Context, tokens revocation.Tokens) (any, error) {
	e, err := tokens.Entry()
	if err != nil {
		return nil, err
	}
	existed, err := s.opts.Revocations.GiveBack(ctx, e)
	if err == nil && existed {
		detail := "all tokens"
		if tokens.User == "" {
			detail = "token " + status.Quote(tokens.TokenID)
		}
		s.recordChange(ctx, audit.KindTokenRestored, "", tokens.User, detail)
	}
	return admin.GivenBackResponse{Was: existed}, err
}

func (s *Service) listBlocked(_ context.Context, r admin.RevocationsRequest) (any, error) {
	return s.revocations(r, s.opts.Revocations.Users)
}

func (s *Service) listRevoked(_ context.Context, r admin.RevocationsRequest) (any, error) {
	return s.revocations(r, s.opts.Revocations.Revocations)
}

func (s *Service) revocations(r admin.RevocationsRequest, pageAfter func(revocation.Entry, int) []revocation.Entry) (any, error) {
	limit, err := pageLimit(r.Limit)
	if err != nil {
		return nil, err
	}
	bodies, more, err := encodePage(pageAfter(r.After, limit+1), limit, s.maxPageBytes())
	return rawRevocations{bodies, more}, err
}

// rawRevocations is a admin.RevocationsResponse with pre-encoded entries.
type rawRevocations struct {
	Revocations []json.RawMessage `json:"revocations"`
	More        bool              `json:"more,omitempty"`
}
