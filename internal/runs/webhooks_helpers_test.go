package runs_test

import (
	"sync"
	"sync/atomic"

	"github.com/statuswire/statuswire/internal/runs"
)

// webhooks stands for the backlog that Deps.OnEvent fills.
type webhooks struct {
	failing atomic.Bool
	byRun   sync.Map // the last runs.Event
}

func (w *webhooks) last(run string) runs.Event {
	e, _ := w.byRun.LoadOrStore(run, runs.Event{})
	return e.(runs.Event)
}
