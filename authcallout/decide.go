package authcallout

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/nats-io/jwt/v2"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/internal/auth/revocation"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/status"
)

// decide computes the grant for a connection. The grant's user is set once it is known, even if
// an error is returned.
func (s *Service) decide(ctx context.Context, req *jwt.AuthorizationRequestClaims) (grant, error) {
	g := grant{connectionType: jwt.ConnectionTypeInProcess}
	request, registered := s.deps.Sessions.Ask(registryKey(req))
	native := !registered && s.opts.NativeWebSocket && req.ClientInformation.Type == "websocket"
	if !registered && !native {
		return g, errNotFromGateway
	}
	watched := native && s.deps.Native != nil
	generation := uint64(0)
	if watched {
		generation = s.deps.Native.Generation()
	}
	token := cmp.Or(req.ConnectOptions.Token, req.ConnectOptions.Password)
	id, err := s.identify(identity.WithoutKeyFetchWait(ctx), token)
	if err != nil {
		return g, err
	}
	g.user = id.User
	ctx = credential.With(ctx, &id.Conversations)
	if native {
		g.connectionType = jwt.ConnectionTypeWebsocket
		g.nativeInbox = s.opts.nativeInbox(id.User, token)
		if request, err = s.nativeAccessRequest(ctx, id.User, req.ConnectOptions.Username); err != nil {
			return g, err
		}
	}
	g, err = s.completeGrant(ctx, g, id.Expires, request)
	if err == nil && watched {
		s.deps.Native.Add(registryKey(req), id, g.conversations, generation)
	}
	return g, err
}

// completeGrant sets the grant's expiry and the requested conversations that its user may
// access.
func (s *Service) completeGrant(ctx context.Context, g grant, tokenExpiry time.Time, request session.AccessRequest) (grant, error) {
	var err error
	if g.expires, err = expiry(time.Now(), tokenExpiry, s.opts.GrantLifetime); err != nil {
		return g, err
	}
	g.conversations, err = s.allowedConversations(ctx, g.user, request)
	if err != nil || !credential.IsLink(g.user) {
		return g, err
	}
	// Without this method, no link gets a grant.
	limiter, ok := s.deps.Directory.(directory.Limiter)
	if !ok {
		return g, fmt.Errorf("%w: it does not know the limits of read-only links", errDirectory)
	}
	g.limits = limiter.LimitsOf(g.user)
	return g, nil
}

// identify verifies the token and returns its identity. Workers pass a context that does not
// wait for signing keys to be fetched; that wait happens in Screen instead.
func (s *Service) identify(ctx context.Context, token string) (identity.Identity, error) {
	if token == "" {
		return identity.Identity{}, identity.ErrEmpty
	}
	var rejected status.UserID
	id, err := s.deps.Verifier.Verify(identity.WithRejectedUser(ctx, &rejected), token)
	if err != nil {
		return identity.Identity{}, rejectedTokenError{fmt.Errorf("%w: %w", errVerifier, err), rejected}
	}
	return id, s.checkRevocation(ctx, id)
}

// checkRevocation returns an error if the user is blocked or the token is revoked. It runs for
// every login, even if the token was verified before.
func (s *Service) checkRevocation(ctx context.Context, id identity.Identity) error {
	if s.deps.Revocations == nil {
		return nil
	}
	if err := s.deps.Revocations.Current(ctx); err != nil {
		return fmt.Errorf("%w: %w", errVerifier, err)
	}
	if e, blocked := s.deps.Revocations.Blocked(id.User); blocked {
		if s.deps.IsCutOff != nil && s.deps.IsCutOff() {
			return fmt.Errorf("%w: this node cannot tell whether the user is still blocked", errVerifier)
		}
		return &blockedError{user: id.User, message: e.Message}
	}
	if reason := revocation.Reason(s.deps.Revocations, id.User, id.TokenID, id.Issued); reason != "" {
		return &revokedError{user: id.User, reason: reason}
	}
	return nil
}

// nativeAccessRequest returns the access to request for a client that bypasses the gateway and
// so cannot extend its grant after CONNECT: the conversation given as its user name or, if
// there is none, the user's first MaxConversations conversations.
func (s *Service) nativeAccessRequest(ctx context.Context, user status.UserID, join string) (session.AccessRequest, error) {
	if join != "" {
		return session.AccessRequest{Join: status.ConversationID(join)}, nil
	}
	conversations, err := s.deps.Directory.OfUser(ctx, user, s.opts.MaxConversations)
	if err != nil {
		return session.AccessRequest{}, fmt.Errorf("%w: %w", errDirectory, err)
	}
	return session.AccessRequest{Want: conversations}, nil
}

// allowedConversations returns the requested conversations that the user may access, sorted. It
// fails if request.Join is not allowed, and skips entries of request.Want that are not.
func (s *Service) allowedConversations(ctx context.Context, user status.UserID, request session.AccessRequest) ([]status.ConversationID, error) {
	var granted []status.ConversationID
	if request.Join != "" {
		ok, err := s.isAllowed(ctx, user, request.Join)
		if err != nil {
			return nil, err
		}
		if !ok {
			return nil, &accessDeniedError{request.Join}
		}
		granted = append(granted, request.Join)
	}
	for _, conversation := range request.Want {
		if len(granted) >= s.opts.MaxConversations {
			break
		}
		if slices.Contains(granted, conversation) {
			continue
		}
		ok, err := s.isAllowed(ctx, user, conversation)
		if err != nil {
			return nil, err
		}
		if ok {
			granted = append(granted, conversation)
		}
	}
	slices.Sort(granted)
	return granted, nil
}

func (s *Service) isAllowed(ctx context.Context, user status.UserID, id status.ConversationID) (bool, error) {
	// The id becomes part of a permission, so it must not contain a wildcard.
	if _, err := status.ParseConversationID(string(id)); err != nil {
		return false, nil
	}
	allowed, err := s.deps.Directory.Admits(ctx, id, user)
	if err != nil {
		return false, fmt.Errorf("%w: %w", errDirectory, err)
	}
	return allowed, nil
}

func registryKey(req *jwt.AuthorizationRequestClaims) session.Key {
	return session.Key{ServerID: req.Server.ID, ClientID: req.ClientInformation.ID}
}
