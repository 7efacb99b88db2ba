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

// stream is one that makeStreams has made, or has found.
type stream struct {
	account, name string
	created       time.Time // tells one life of it from the next
	last          uint64    // the last sequence that it had then
}

// is true for the same stream, in whichever life.
func (s stream) sameName(other stream) bool {
	return s.account == other.account && s.name == other.name
}

// note keeps what was made.
func (e *Engine) recordStream(s stream) {
	e.mu.Lock()
	defer e.mu.Unlock()
	streams := append([]stream(nil), e.knownStreams...) // Restart holds the old ones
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

// Streams are the names of all that the engine has made, in the order of making.
func (e *Engine) Streams() (names []string) {
	for _, s := range e.streams() {
		names = append(names, s.name)
	}
	return names
}

// StoreDir is the folder of the streams.
func (e *Engine) StoreDir() string { return e.conf.Server.StoreDir }

// Troubled is signalled when the server has logged an error, which may be of a
// stream.
func (e *Engine) Troubled() <-chan struct{} { return e.errorLogged }

// Inspect says of each stream that cannot store why. It reads the folder, which
// takes some 0.1 ms, or as long as the disk hangs.
func (e *Engine) Inspect() (faults []watchdog.Fault) {
	srv, log := e.runningWithLog()
	for _, s := range e.streams() {
		fault := watchdog.Fault{Cause: "the NATS server is not running", Stays: true}
		if srv != nil && !e.conf.IsDataNode() {
			continue // others do
		}
		if srv != nil {
			fault = inspect(srv, s)
			if logged := log.lastWriteError(); fault.Cause == causeShutDown && logged != "" {
				fault.Cause, fault.Detail = watchdog.Cause(logged), logged
			}
			if logged := log.writeError(s.name); logged != "" && !fault.Stays {
				fault = watchdog.Fault{Cause: watchdog.Cause(logged), Detail: logged, Stays: true}
			}
			if err := log.load.err(); err != nil && !fault.Stays {
				fault = watchdog.Fault{Cause: "stored data could not be read", Detail: err.Error(), Stays: true}
			}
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

// shutDown is the cause where the server has ended JetStream and does not say why.
const causeShutDown = "JetStream has shut down"

// inspect finds what is wrong with one stream; no Cause is nothing.
func inspect(srv *server.Server, s stream) watchdog.Fault {
	config := srv.JetStreamConfig()
	if config == nil || !srv.JetStreamEnabled() { // as after a write that the system has not permitted
		return watchdog.Fault{Cause: causeShutDown, Stays: true}
	}
	health := streamHealth(srv, s.account, s.name, false)
	if srv.JetStreamIsClustered() {
		// Others may have the stream, and one that catches up is no fault.
		if strings.Contains(health.Error, "write error") {
			return watchdog.Fault{Cause: watchdog.Cause(health.Error), Detail: health.Error, Stays: true}
		}
		return watchdog.Fault{}
	}
	return faultOf(health, filepath.Join(config.StoreDir, s.account, "streams", s.name))
}

// faultOf is what health and a look at the stream's folder say together.
func faultOf(health *server.HealthStatus, dir string) watchdog.Fault {
	// Health lists the folder, and takes one that it cannot list for one that is not
	// there (nats-server 2.15.3). This look needs no file descriptor.
	switch _, err := os.Stat(dir); {
	case errors.Is(err, fs.ErrNotExist) && health.Status != "ok":
		return watchdog.Fault{Cause: "it no longer exists", Detail: "missing: " + dir, Stays: true, Gone: true}
	case errors.Is(err, fs.ErrNotExist):
		return watchdog.Fault{} // removed between the two looks: the next one tells
	case err != nil:
		return watchdog.Fault{Cause: watchdog.Cause(err.Error()), Detail: err.Error()}
	case health.Status == "ok":
		return watchdog.Fault{}
	case strings.Contains(health.Error, "write error"):
		return watchdog.Fault{Cause: watchdog.Cause(health.Error), Detail: health.Error, Stays: true}
	case healthSkipped(health): // as on a busy machine: the next look tells
		return watchdog.Fault{}
	case health.StatusCode != http.StatusNotFound:
		// The folder exists without its stream for a moment while a stream is created or deleted.
		gone := strings.Contains(health.Error, "could not be recovered")
		return watchdog.Fault{Cause: "the NATS server reports it as unhealthy", Detail: health.Error, Stays: true, Gone: gone}
	}
	if _, err := os.ReadDir(filepath.Dir(dir)); err != nil {
		return watchdog.Fault{Cause: watchdog.Cause(err.Error()), Detail: err.Error()}
	}
	return watchdog.Fault{} // it was listed meanwhile: the next look tells
}
