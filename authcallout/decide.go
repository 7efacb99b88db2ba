package authcallout

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/nats-io/jwt/v2"

	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/status"
)

// decide says what the connection gets. The grant's user is set as soon as it is
// known, also when there is an error.
func (s *Service) decide(ctx context.Context, req *jwt.AuthorizationRequestClaims) (grant, error) {
	g := grant{connectionType: jwt.ConnectionTypeInProcess}
	request, registered := s.deps.Sessions.Ask(registryKey(req))
	native := !registered && s.opts.NativeWebSocket && req.ClientInformation.Type == "websocket"
	if !registered && !native {
		return g, errNotFromGateway
	}
	id, err := s.identify(identity.WithoutKeyFetchWait(ctx), cmp.Or(req.ConnectOptions.Token, req.ConnectOptions.Password))
	if err != nil {
		return g, err
	}
	g.user = id.User
	if native {
		g.connectionType = jwt.ConnectionTypeWebsocket
		if request, err = s.nativeAccessRequest(ctx, id.User, req.ConnectOptions.Username); err != nil {
			return g, err
		}
	}
	return s.completeGrant(ctx, g, id.Expires, request)
}

// entitled fills in what the grant's user gets of what is asked for. tokenEnd is
// when the user's token ends.
func (s *Service) completeGrant(ctx context.Context, g grant, tokenExpiry time.Time, request session.AccessRequest) (grant, error) {
	var err error
	if g.expires, err = expiry(time.Now(), tokenExpiry, s.opts.GrantLifetime); err != nil {
		return g, err
	}
	g.conversations, err = s.allowedConversations(ctx, g.user, request)
	return g, err
}

// identify says whose token it is. The workers are hurried: who waits for keys waits
// where the token is screened.
func (s *Service) identify(ctx context.Context, token string) (identity.Identity, error) {
	if token == "" {
		return identity.Identity{}, identity.ErrEmpty
	}
	id, err := s.deps.Verifier.Verify(ctx, token)
	if err != nil {
		return identity.Identity{}, fmt.Errorf("%w: %w", errVerifier, err)
	}
	return id, s.checkRevocation(ctx, id)
}

// stands is an error when what the token says has been taken back. It is asked for each
// login, whoever has verified the token before.
func (s *Service) checkRevocation(ctx context.Context, id identity.Identity) error {
	if s.deps.Revocations == nil {
		return nil
	}
	if err := s.deps.Revocations.Current(ctx); err != nil {
		return fmt.Errorf("%w: %w", errVerifier, err)
	}
	if e, blocked := s.deps.Revocations.Blocked(id.User); blocked {
		return &blockedError{user: id.User, reason: e.Reason}
	}
	if s.deps.Revocations.Revoked(id.User, id.TokenID, id.Issued) {
		return &revokedError{user: id.User}
	}
	return nil
}

// nativeAsk is what a client without a gateway gets at CONNECT, because it can
// get nothing later: the conversation that it names as its user, else its first.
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

// admitted returns the conversations that the user gets of those asked for,
// sorted: the one to join for certain, the wanted as far as they are theirs.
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
	// The id becomes part of a permission: a wildcard must never get there.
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
