package postgres

import (
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/platform/pause"
)

const (
	// pollInterval is how often open subscriptions are rechecked when there are no
	// notifications.
	pollInterval = 4 * time.Second
	// replicaPollWindow is how long polling continues after a query ran on a replica. One
	// address may alternate between the primary and replicas.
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

// poll triggers a full recheck periodically while Polling reports true, until Stop.
func (s *Source) poll(listener directory.ChangeListener) {
	for pause.For(s.tasks.Done(), pollInterval) {
		if polling, _ := s.Polling(); !polling {
			continue
		}
		if s.run(s.tasks.Context()) == nil { // skip the recheck while the database is down
			listener.Changed(directory.Change{})
		}
	}
}
