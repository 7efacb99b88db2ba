package postgres

import (
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/platform/pause"
)

const (
	// pollEvery is how often open subscriptions are checked without notifications.
	pollInterval = 4 * time.Second
	// replicaMemory is how long after a query on a replica polling goes on. One address may
	// lead to the primary and to replicas in turn.
	replicaPollWindow = time.Minute
)

// Polling reports whether access is checked by polling: notifications do not arrive, or the
// queries go to a replica, which may not show a change yet when its notification does.
// ok is false if Options.Listen is empty.
func (s *Source) Polling() (polling, ok bool) {
	return !s.listening.Load() || s.onReplica(), s.opts.Listen != ""
}

func (s *Source) onReplica() bool {
	seen := s.replicaSeen.Load()
	return seen != nil && time.Since(*seen) < replicaPollWindow
}

// poll reports a change of everything at intervals while that is needed, until Stop.
func (s *Source) poll(listener directory.ChangeListener) {
	for pause.For(s.tasks.Done(), pollInterval) {
		if polling, _ := s.Polling(); !polling {
			continue
		}
		if s.run(s.tasks.Context()) == nil { // a database that is down cannot answer the checks
			listener.Changed(directory.Change{})
		}
	}
}
