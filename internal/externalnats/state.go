package externalnats

import (
	"cmp"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/platform/redact"
)

// The states of a node's connection to the other system.
const (
	StateDisconnected = "disconnected"
	StateRefused      = "refused" // connected, but not allowed to subscribe, or unable to read the stream
	StateStandby      = "standby" // connected, while it is another node's turn
	StateActive       = "active"
)

const (
	// errorLifetime is how long an error is reported while the connection is up, and is not logged again.
	errorLifetime = time.Minute
	// maxLogged is how many different errors are logged in that time.
	maxLogged = 10
)

// Stats describes a Link for operators.
type Stats struct {
	State  string
	Server string // the other system's server, while connected
	Error  string // why it is disconnected, or a recent failure

	Received uint64 // statuses and run requests
	Dropped  uint64 // messages that were neither passed on nor answered

	StreamLag            time.Duration // see externalstream.Reader
	WaitingConversations int
}

// Stats returns the current state, and totals since the start.
func (l *Link) Stats() Stats {
	s := l.state.snapshot()
	if l.stream != nil {
		s.Received, s.Dropped = l.stream.Totals()
		s.StreamLag = l.stream.Lag()
		s.WaitingConversations = l.stream.Waiting()
	}
	s.Received += l.received.Load()
	s.Dropped += l.dropped.Load()
	return s
}

// tracker keeps the state, and logs its changes.
type tracker struct {
	log      *slog.Logger
	subjects string
	stream   string        // may be empty
	outcome  chan struct{} // signalled after a subscription or an error

	mu          sync.Mutex // guards the fields below
	server      string     // empty while disconnected
	active      bool
	streamFails bool
	lastError   string
	failedAt    time.Time
	refusedAt   time.Time

	logged      []string // each server may have its own error
	loggedSince time.Time
}

func (t *tracker) snapshot() Stats {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := Stats{State: StateStandby, Server: t.server, Error: t.lastError}
	switch {
	case t.server == "":
		s.State = StateDisconnected
	case !t.active && time.Since(t.refusedAt) < 10*retryDelay: // the nodes of a cluster take turns
		s.State = StateRefused
	case t.active && t.streamFails:
		s.State = StateRefused
	case t.active:
		s.State = StateActive
	}
	if (s.State == StateActive || s.State == StateStandby) && time.Since(t.failedAt) > errorLifetime {
		s.Error = ""
	}
	return s
}

func (t *tracker) connected(nc *nats.Conn) {
	server := nc.ConnectedAddr()
	t.mu.Lock()
	defer t.mu.Unlock()
	if server != "" { // or it was lost again, which is reported next
		t.server = server
		t.lastError = ""
		t.logged = nil
		t.log.Info("connected to the external NATS", "server", server)
	}
}

func (t *tracker) disconnected(err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.server = ""
	if t.record(advise(cmp.Or(err, nats.ErrConnectionClosed))) {
		t.log.Warn("not connected to the external NATS; retrying", "error", t.lastError)
	}
}

func (t *tracker) refused(err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.refusedAt = time.Now()
	if t.record(err.Error()) {
		t.log.Warn("the external NATS refuses the subscription; retrying", "error", t.lastError)
	}
}

func (t *tracker) failed(err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.record(err.Error()) {
		t.log.Warn("error on the connection to the external NATS", "error", t.lastError)
	}
}

// record keeps an error, and reports whether it should be logged. The caller must hold mu.
func (t *tracker) record(text string) bool {
	pause.Wake(t.outcome)
	text = redact.Credentials(text)
	t.lastError = text
	t.failedAt = time.Now()
	if time.Since(t.loggedSince) > errorLifetime {
		t.logged = nil
		t.loggedSince = t.failedAt
	}
	if slices.Contains(t.logged, text) || len(t.logged) >= maxLogged {
		return false
	}
	t.logged = append(t.logged, text)
	return true
}

func (t *tracker) setActive(active bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.active = active
	if !active {
		t.log.Info("no longer receiving statuses from the external NATS")
		return
	}
	if !t.refusedAt.IsZero() {
		t.refusedAt = time.Time{}
		t.lastError = ""
	}
	t.log.Info("receiving statuses from the external NATS", "subjects", t.subjects)
	if t.stream == "" {
		pause.Wake(t.outcome)
	}
}

// setStreamError takes nil when the stream is being read.
func (t *tracker) setStreamError(err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.streamFails = err != nil
	if err == nil {
		t.lastError = ""
		t.log.Info("reading a stream of the external NATS", "stream", t.stream)
		pause.Wake(t.outcome)
	} else if t.record(err.Error()) {
		t.log.Warn("cannot read the stream of the external NATS; retrying", "error", t.lastError)
	}
}

// advise returns the text of a connection error, with a remedy for the usual mistakes.
func advise(err error) string {
	switch {
	case errors.Is(err, nats.ErrAuthorization):
		return err.Error() + ": check the credentials in external_nats, and that urls names the port for clients"
	case errors.Is(err, nats.ErrNoServers):
		return err.Error() + ": check external_nats.urls"
	}
	return err.Error()
}
