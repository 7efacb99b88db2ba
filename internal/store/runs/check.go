package runs

import (
	"context"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/status"
)

// Check returns the error that Submit would give a normalized payload for its content, and stores
// nothing. It does not predict errors that depend on timing: a run's end and its limits.
func (s *Service) Check(ctx context.Context, c status.ConversationID, cat status.Category, payload []byte) *status.Error {
	fields := status.RunFieldsOf(payload)
	for _, run := range fields.Impersonates(cat) {
		if statusErr := s.errIfStarted(ctx, c, run, errReserved); statusErr != nil {
			return statusErr
		}
	}
	if _, _, statusErr := fields.Delta(); statusErr != nil && fields.Run != "" {
		return s.errIfStarted(ctx, c, fields.Run, statusErr)
	}
	return nil
}

// errIfStarted returns statusErr if the run has started. Otherwise a status's run fields have
// no special meaning, and it returns nil.
func (s *Service) errIfStarted(ctx context.Context, c status.ConversationID, run string, statusErr *status.Error) *status.Error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	m, err := fetch(ctx, s.deps.State, streamRuns, query{Last: runSubject(c, run, kindState)})
	switch {
	case err == nil && m.Seq == 0, hasCode(err, jetstream.JSErrCodeStreamNotFound):
		return nil
	case err != nil:
		return errUnavailable
	}
	return statusErr
}
