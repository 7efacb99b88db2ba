package runs

import (
	"cmp"
	"context"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/status"
)

// Check returns the error that Submit would give a normalized payload for its content, and stores
// nothing. It does not predict errors that depend on timing: a run's end, attempt and limits.
func (s *Service) Check(ctx context.Context, c status.ConversationID, cat status.Category, payload []byte) *status.Error {
	fields := status.RunFieldsOf(payload)
	for _, run := range fields.Impersonates(cat) {
		if _, started, statusErr := s.readRecord(ctx, c, run); statusErr != nil || started {
			return cmp.Or(statusErr, errReserved)
		}
	}
	_, _, invalid := fields.Delta()
	empty := checkOrdinary(fields)
	if fields.Run == "" || invalid == nil && empty == nil && fields.Raw("replace") == nil {
		return nil
	}
	rec, started, statusErr := s.readRecord(ctx, c, fields.Run)
	if statusErr != nil || !started { // without a run, its fields have no special meaning
		return cmp.Or(statusErr, empty)
	}
	_, statusErr = newRun(newEntry(rec), rec).newPendingStatus(cat, fields, "", payload)
	return statusErr
}

// UsesAttempts reports whether the run exists and was started with an attempt.
func (s *Service) UsesAttempts(ctx context.Context, c status.ConversationID, run string) (bool, *status.Error) {
	if o := s.owner.Load(); o != nil && o.hasAttempt(c, run) {
		return true, nil
	}
	rec, _, statusErr := s.readRecord(ctx, c, run)
	return rec.Attempt != 0, statusErr
}

// hasAttempt reports whether the term is running, and has the run in memory with an attempt.
func (o *owner) hasAttempt(c status.ConversationID, run string) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	e := o.lookup(c, run)
	return o.ctx.Err() == nil && e != nil && e.state != "" && e.run != nil && e.run.rec.Attempt != 0
}

// readRecord reads a run's record from storage, on any node.
func (s *Service) readRecord(ctx context.Context, c status.ConversationID, run string) (rec record, started bool, statusErr *status.Error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	m, err := fetch(ctx, s.deps.State, streamRuns, query{Last: runSubject(c, run, kindState)})
	if err != nil && !hasCode(err, jetstream.JSErrCodeStreamNotFound) {
		return rec, false, errUnavailable
	}
	rec, started = decodeRecord(m.Data)
	return rec, started, nil
}
