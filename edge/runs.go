package edge

import (
	"context"

	"github.com/statuswire/statuswire/internal/protocol/credential"
)

// handleRun checks that the user or operator may see the conversation and passes the request to
// Deps.Runs.
func (s *Service) handleRun(ctx context.Context, r request) ([]byte, error) {
	fenceCount, err := s.checkAccess(ctx, r)
	if err != nil {
		return nil, err
	}
	reply, err := s.deps.Runs(credential.With(ctx, r.token), r.conversation, r.user, r.body)
	if err != nil {
		return nil, err
	}
	return reply, s.recheckAccess(ctx, r, fenceCount)
}
