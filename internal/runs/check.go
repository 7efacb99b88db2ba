package runs

import (
	"cmp"
	"context"

	"github.com/statuswire/statuswire/internal/runs/journal"
	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/internal/runs/text"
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
	validWithOrWithoutRun := invalid == nil && empty == nil && fields.Raw("replace") == nil
	if fields.Run == "" || validWithOrWithoutRun {
		return nil
	}
	rec, started, statusErr := s.readRecord(ctx, c, fields.Run)
	if statusErr != nil || !started { // without a run, its fields have no special meaning
		return cmp.Or(statusErr, empty)
	}
	_, statusErr = text.Parse(cat, fields, "", payload, rec.Replace)
	return statusErr
}

// UsesAttempts reports whether the run exists and was started with an attempt.
func (s *Service) UsesAttempts(ctx context.Context, c status.ConversationID, run string) (bool, *status.Error) {
	if o := s.owner.Load(); o != nil && o.table.hasAttempt(c, run) {
		return true, nil
	}
	rec, _, statusErr := s.readRecord(ctx, c, run)
	return rec.Attempt != 0, statusErr
}

// readRecord reads a run's record from storage, on any node.
func (s *Service) readRecord(
	ctx context.Context, c status.ConversationID, run string,
) (rec state.Record, started bool, statusErr *status.Error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	stored, err := s.store.Record(ctx, journal.Key{Conversation: c, Run: run})
	if err != nil {
		return rec, false, errUnavailable
	}
	return stored.Record, stored.Record.ID != "", nil
}
