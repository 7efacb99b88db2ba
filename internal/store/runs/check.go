package runs

import (
	"context"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/status"
)

// Check returns the error that Submit would give a normalized payload for its content, and stores
// nothing. It does not predict errors that depend on timing: a run's end, attempt and limits.
func (s *Service) Check(ctx context.Context, c status.ConversationID, cat status.Category, payload []byte) *status.Error {
	fields := status.RunFieldsOf(payload)
	for _, run := range fields.Impersonates(cat) {
		if statusErr := s.errorFor(ctx, c, run, errReserved, nil); statusErr != nil {
			return statusErr
		}
	}
	if fields.Run == "" {
		return nil
	}
	_, _, invalid := fields.Delta()
	empty := checkOrdinary(fields)
	if invalid == nil && empty == nil {
		return nil
	}
	return s.errorFor(ctx, c, fields.Run, invalid, empty)
}

// errorFor returns ifStarted if the run has started, and otherwise ifMissing, because a status's
// run fields then have no special meaning.
func (s *Service) errorFor(ctx context.Context, c status.ConversationID, run string, ifStarted, ifMissing *status.Error) *status.Error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	m, err := fetch(ctx, s.deps.State, streamRuns, query{Last: runSubject(c, run, kindState)})
	switch {
	case err == nil && m.Seq == 0, hasCode(err, jetstream.JSErrCodeStreamNotFound):
		return ifMissing
	case err != nil:
		return errUnavailable
	}
	return ifStarted
}
