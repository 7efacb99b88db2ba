package runexec

import (
	"context"
	"errors"
	"time"

	"github.com/statuswire/statuswire/internal/worker/apiclient"
	"github.com/statuswire/statuswire/status"
)

// deletionWatch calls onDeleted before it returns the error for a deleted run.
type deletionWatch struct {
	apiclient.Transport
	onDeleted func()
}

func (w deletionWatch) Publish(ctx context.Context, s *apiclient.Prepared) (apiclient.Ack, error) {
	ack, err := w.Transport.Publish(ctx, s)
	return ack, w.check(err)
}

func (w deletionWatch) Request(ctx context.Context, c status.ConversationID, r status.RunRequest, began time.Time) ([]byte, error) {
	reply, err := w.Transport.Request(ctx, c, r, began)
	return reply, w.check(err)
}

func (w deletionWatch) check(err error) error {
	if errors.Is(err, status.ErrRunDeleted) {
		w.onDeleted()
	}
	return err
}

// noteDeletion stops the command as a cancel does, unless it has passed the point of no return.
func (r *reporter) noteDeletion() {
	if askEnclosing(context.Background()).Committed {
		r.fate.Commit()
	}
	r.setState(func(s *state) { s.deleted = true })
	if r.fate.Delete() {
		r.stop()
	}
}

// outlivesDeletion reports whether the run is deleted, and the command goes on.
func (r *reporter) outlivesDeletion() bool { return r.currentState().deleted && r.fate.IsCommitted() }

// isStoppedByDeletion reports whether the run was deleted before the point of no return.
func (r *reporter) isStoppedByDeletion() bool {
	return r.currentState().deleted && !r.fate.IsCommitted()
}
