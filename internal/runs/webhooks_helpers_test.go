package runs_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/statuswire/statuswire/internal/runs"
)

// webhooks stands for the spool that Deps.OnEvent fills.
type webhooks struct {
	failing atomic.Bool
	byRun   sync.Map // the last runs.Event
}

func (w *webhooks) last(run string) runs.Event {
	e, _ := w.byRun.LoadOrStore(run, runs.Event{})
	return e.(runs.Event)
}

func (s *server) recordWebhooks() *webhooks {
	w := &webhooks{}
	s.deps.OnEvent = func(_ context.Context, e runs.Event) error {
		if w.failing.Load() {
			return errors.New("no space")
		}
		w.byRun.Store(e.Run, e)
		return nil
	}
	s.restart()
	return w
}
