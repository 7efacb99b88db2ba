package engine

import (
	"errors"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/statuswire/statuswire/internal/store/watchdog"
)

// stream identifies a stream that createStreams created or found.
type stream struct {
	account, name string
	created       time.Time // changes when the stream is re-created
	last          uint64    // its last sequence when it was recorded
}

// sameName reports whether both have the same account and name, ignoring the creation time.
func (s stream) sameName(other stream) bool {
	return s.account == other.account && s.name == other.name
}

// recordStream adds or updates an entry in knownStreams.
func (e *Engine) recordStream(s stream) {
	e.mu.Lock()
	defer e.mu.Unlock()
	streams := append([]stream(nil), e.knownStreams...) // copy, because Restart holds the old slice
	for i := range streams {
		if streams[i].sameName(s) {
			streams[i] = s
			e.knownStreams = streams
			return
		}
	}
	e.knownStreams = append(streams, s)
}

func (e *Engine) streams() []stream {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.knownStreams
}

// Streams returns the names of the engine's streams, in creation order.
func (e *Engine) Streams() (names []string) {
	for _, s := range e.streams() {
		names = append(names, s.name)
	}
	return names
}

// StoreDir returns the directory that holds the streams.
func (e *Engine) StoreDir() string { return e.conf.Server.StoreDir }

// Troubled returns a channel that is signaled when the server logs an error, which may concern
// a stream.
func (e *Engine) Troubled() <-chan struct{} { return e.errorLogged }

// Inspect returns a fault for each stream that cannot accept writes. It reads the store
// directory, which takes about 0.1 ms, but blocks if the disk hangs.
func (e *Engine) Inspect() (faults []watchdog.Fault) {
	srv, log := e.runningWithLog()
	if srv != nil && !e.conf.IsDataNode() {
		return nil // an edge stores no streams
	}
	diskErr := e.disk.Check()
	for _, s := range e.streams() {
		fault := watchdog.Fault{Cause: "the NATS server is not running", Stays: true}
		if srv != nil {
			fault = e.withSyncFailure(withLoggedError(inspect(srv, s), log, s.name), s.name)
		}
		if diskErr != nil && e.stopsOnFullDisk(s.name) {
			fault = fullDiskFault(diskErr)
		}
		if fault.Cause == "" {
			continue
		}
		fault.Stream = s.name
		if fault.Detail == "" {
			fault.Detail = fault.Cause
		}
		faults = append(faults, fault)
	}
	return faults
}

// causeShutDown is the cause reported when the server has disabled JetStream without logging
// why.
const causeShutDown = "JetStream has shut down"

// withLoggedError adds what only the server's log shows: why JetStream shut down, and errors that
// the inspection did not find.
func withLoggedError(fault watchdog.Fault, log *serverLog, stream string) watchdog.Fault {
	if logged := log.lastWriteError(); fault.Cause == causeShutDown && logged != "" {
		return writeFault(logged)
	}
	if fault.Stays {
		return fault
	}
	if logged := log.writeError(stream); logged != "" {
		return writeFault(logged)
	}
	if err := log.load.err(); err != nil {
		return watchdog.Fault{Cause: "stored data could not be read", Detail: err.Error(), Stays: true}
	}
	return fault
}

// writeFault returns the fault for a write error, which only a restart clears.
func writeFault(text string) watchdog.Fault {
	return watchdog.Fault{Cause: watchdog.Cause(text), Detail: text, Stays: true}
}

// inspect checks one stream. The fault's Cause is empty if the stream is healthy.
func inspect(srv *server.Server, s stream) watchdog.Fault {
	config := srv.JetStreamConfig()
	if config == nil || !srv.JetStreamEnabled() { // for example after a write failed with a permission error
		return watchdog.Fault{Cause: causeShutDown, Stays: true}
	}
	if srv.JetStreamIsClustered() {
		return inspectReplica(srv, s)
	}
	health := streamHealth(srv, s.account, s.name, false)
	return faultOf(health, filepath.Join(config.StoreDir, s.account, "streams", s.name))
}

// inspectReplica checks a stream in a cluster. It is not a fault if the stream is stored on other
// nodes, is being restored or is catching up.
func inspectReplica(srv *server.Server, s stream) watchdog.Fault {
	// A restored replica gets its Raft group when the restore is complete. A health check before
	// that has a data race on streamAssignment.Restore (nats-server 2.15.3 and 2.15.4).
	if own, _ := detailOf(srv, s); own.RaftGroup == "" {
		return watchdog.Fault{}
	}
	if health := streamHealth(srv, s.account, s.name, false); hasWriteError(health) {
		return writeFault(health.Error)
	}
	return watchdog.Fault{}
}

// hasWriteError reports whether the stream's store has failed to write.
func hasWriteError(health *server.HealthStatus) bool {
	return strings.Contains(health.Error, "write error")
}

// faultOf combines the server's health report with a check of the stream's directory.
func faultOf(health *server.HealthStatus, dir string) watchdog.Fault {
	// The health check treats a directory that it cannot list as missing (nats-server 2.15.3).
	// Stat needs no file descriptor, so it can tell the difference.
	switch _, err := os.Stat(dir); {
	case errors.Is(err, fs.ErrNotExist) && health.Status != "ok":
		return watchdog.Fault{Cause: "it no longer exists", Detail: "missing: " + dir, Stays: true, Gone: true}
	case errors.Is(err, fs.ErrNotExist):
		return watchdog.Fault{} // removed since the health check; the next inspection reports it
	case err != nil:
		return watchdog.Fault{Cause: watchdog.Cause(err.Error()), Detail: err.Error()}
	case health.Status == "ok":
		return watchdog.Fault{}
	case hasWriteError(health):
		return writeFault(health.Error)
	case healthSkipped(health): // happens on a busy machine; wait for the next inspection
		return watchdog.Fault{}
	case health.StatusCode != http.StatusNotFound:
		// The directory briefly exists without its stream while a stream is created or deleted.
		gone := strings.Contains(health.Error, "could not be recovered")
		return watchdog.Fault{Cause: "the NATS server reports it as unhealthy", Detail: health.Error, Stays: true, Gone: gone}
	}
	if _, err := os.ReadDir(filepath.Dir(dir)); err != nil {
		return watchdog.Fault{Cause: watchdog.Cause(err.Error()), Detail: err.Error()}
	}
	return watchdog.Fault{} // the directory is readable again; wait for the next inspection
}
