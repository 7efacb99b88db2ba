package edge

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/status"
)

// request is a parsed edge request.
type request struct {
	conversation status.ConversationID
	verb         string
	// user is empty for operators, who may access every conversation.
	user  status.UserID
	token *credential.Token // the user's token in a run request; may be nil
	// claim has the conversations that the user's token is known to give access to.
	claim credential.Conversations
	body  []byte
}

// parseRequest parses edge.<c>.<verb> or edge.<c>.<verb>.<user>.<node>.
func parseRequest(subject string) (request, error) {
	tokens := strings.Split(subject, ".")
	if len(tokens) != 3 && len(tokens) != 5 {
		return request{}, status.ErrBadRequest.Withf("subject %s is not edge.<conversation>.<verb>", status.Quote(subject))
	}
	c, err := status.ParseConversationID(tokens[1])
	if err != nil {
		return request{}, status.ErrBadRequest.Withf("%v", err)
	}
	r := request{conversation: c, verb: tokens[2]}
	if len(tokens) == 5 {
		if r.user, err = status.UserIDFromToken(tokens[3]); err != nil {
			return request{}, status.ErrBadRequest.Withf("%v", err)
		}
		if !credential.IsLink(r.user) {
			// Only the gateway can use this subject, and it forwards only what the token's grant allows.
			r.claim = credential.OnlyConversation(c)
		}
	}
	return r, nil
}

// checkAccess returns an error unless the requester may see the conversation. Operators may see
// every existing conversation. Pass fenceCount to recheckAccess after reading data.
func (s *Service) checkAccess(ctx context.Context, r request) (fenceCount uint64, err error) {
	if r.user == "" {
		_, err := s.categories(ctx, r)
		return 0, err
	}
	if fenceCount, err = s.awaitAccessData(ctx); err != nil {
		return 0, err
	}
	admitted, err := s.deps.Directory.Admits(credential.With(ctx, &r.claim), r.conversation, r.user)
	if err != nil {
		return 0, fmt.Errorf("directory: %w", err)
	}
	if !admitted {
		return 0, notFoundOrDenied(r)
	}
	return fenceCount, nil
}

// recheckAccess repeats checkAccess if the node has been fenced since that check, or if the directory is
// external. The data read since then may have been published after the user lost access.
func (s *Service) recheckAccess(ctx context.Context, r request, fenceCount uint64) error {
	if r.user == "" {
		return nil
	}
	current, err := s.awaitAccessData(ctx)
	if err == nil && (current != fenceCount || s.deps.IsDirectoryExternal) {
		_, err = s.checkAccess(ctx, r)
	}
	return err
}

// awaitAccessData calls Deps.Known with Options.Timeout, because the context of a history
// request has a much longer deadline.
func (s *Service) awaitAccessData(ctx context.Context) (fenceCount uint64, err error) {
	ctx, cancel := context.WithTimeout(ctx, s.opts.Timeout)
	defer cancel()
	if fenceCount, err = s.deps.Known(ctx); err != nil {
		return 0, status.ErrUnavailable.Withf("this server was stalled or partitioned and is reloading access data: try again")
	}
	return fenceCount, nil
}

// categories returns the categories of the request's conversation.
func (s *Service) categories(ctx context.Context, r request) ([]status.Category, error) {
	all, err := s.deps.Directory.Categories(ctx, r.conversation)
	switch {
	case errors.Is(err, directory.ErrNotFound):
		return nil, notFoundOrDenied(r)
	case err != nil:
		return nil, fmt.Errorf("directory: %w", err)
	}
	return all, nil
}

func notFoundOrDenied(r request) error {
	return status.ErrNotTheirs.Withf("%s", status.NotTheirs(string(r.conversation)))
}
