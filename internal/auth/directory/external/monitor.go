package external

import (
	"context"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/directory/httpsource"
	"github.com/statuswire/statuswire/internal/auth/directory/natssource"
	"github.com/statuswire/statuswire/internal/auth/directory/postgres"
	"github.com/statuswire/statuswire/internal/platform/lifecycle"
	"github.com/statuswire/statuswire/internal/platform/pause"
)

// probeWait is how long Stats waits for its probe. A later call reports a slower probe.
const probeWait = 250 * time.Millisecond

// pingSource is a Source that does not track its own health.
type pingSource interface {
	Source
	// Ping returns an error if the directory does not respond within the source's timeout.
	Ping(context.Context) error
}

var (
	_ pingSource = (*natssource.Source)(nil)
	_ pingSource = (*postgres.Source)(nil)
)

// monitor adds statistics to a source. Only a failed probe marks the directory as down, because
// a lookup may fail for its ids alone.
type monitor struct {
	pingSource
	tasks lifecycle.Group

	mu          sync.Mutex // guards the fields below
	stats       httpsource.Stats
	lastSuccess directory.Query
	probing     bool
}

// Lookup implements cache.Source.
func (m *monitor) Lookup(ctx context.Context, q directory.Query) (directory.Reply, error) {
	reply, err := m.pingSource.Lookup(ctx, q)
	m.mu.Lock()
	defer m.mu.Unlock()
	if err != nil {
		m.stats.Failed++
		return reply, err
	}
	m.stats.Answered++
	if q.User != "" || m.lastSuccess.User == "" { // access lookups always reach the directory
		m.lastSuccess = q
	}
	return reply, nil
}

// Stats probes the directory, so that an outage and its end show while there are no lookups.
func (m *monitor) Stats() httpsource.Stats {
	done := make(chan struct{})
	m.tasks.Go(func() {
		defer close(done)
		m.probe(m.tasks.Context())
	})
	pause.For(done, probeWait)
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.stats
}

// probe repeats the last successful lookup, which unlike a ping also detects a directory that
// responds only with errors. It does nothing while another probe is running.
func (m *monitor) probe(ctx context.Context) {
	m.mu.Lock()
	q := m.lastSuccess
	busy := m.probing
	m.probing = true
	m.mu.Unlock()
	if busy {
		return
	}
	var err error
	if q.User == "" { // a source may answer such a lookup without the directory
		err = m.Ping(ctx)
	}
	if err == nil && q.Conversation != "" {
		_, err = m.pingSource.Lookup(ctx, q)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.stats.Down = err != nil
	m.probing = false
}
