package edge

import (
	"context"

	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
)

// handleRun checks that the user or operator may see the conversation and passes the request to
// Deps.Runs.
func (s *Service) handleRun(ctx context.Context, r request) ([]byte, error) {
	fenceCount, err := s.checkAccess(ctx, r)
	if err != nil {
		return nil, err
	}
	ctx = credential.With(ctx, r.token)
	ctx = credential.With(ctx, &r.claim)
	reply, err := s.deps.Runs(ctx, r.conversation, r.user, r.body)
	if err != nil {
		return nil, err
	}
	return reply, s.recheckAccess(ctx, r, fenceCount)
}

func isRunGet(body []byte) bool {
	fields, _ := strictjson.Select(body, "op") // Deps.Runs reports an invalid request
	op, _ := strictjson.Text(fields["op"])
	return op == runop.Get
}
