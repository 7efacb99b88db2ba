// Package engine runs the embedded NATS server as configured by internal/store/natsconf. It
// checks and migrates the stream directory (storedir*.go), starts, stops and restarts the
// server, creates the streams and buckets, tracks this node's replicas (replica_*.go), and
// manages cluster membership.
//
// It provides two kinds of in-process connection: a nats.Conn for an internal component, with
// that component's permissions, and a raw pipe that carries one client's CONNECT and address to
// the auth callout.
package engine

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/platform/diskspace"
	"github.com/statuswire/statuswire/internal/platform/lifecycle"
	"github.com/statuswire/statuswire/internal/store/filestore"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/store/powercut"
)

// Engine manages one embedded NATS server. It cannot be started again after Stop. It is safe
// for concurrent use.
type Engine struct {
	opts   Options
	logger *slog.Logger
	conf   *natsconf.Config // as parsed by New
	vars   *natsconf.Variables
	power  *powercut.Guard
	disk   *diskspace.Reserve
	files  map[string]*streamFiles // by stream

	certificates *certificates

	confUsed atomic.Bool // a server has been created from conf

	mu            sync.Mutex // guards the fields down to conns
	state         state
	srv           *server.Server        // nil before Start and during a restart
	log           *serverLog            // the log of srv
	booted        chan struct{}         // closed when the server's own Start has returned
	maintainer    *filestore.Maintainer // runs until srv has stopped
	stopRepair    func()                // stops repairDiverged for srv
	serverStopped chan struct{}         // closed when the previous server has stopped; nil if there was none
	ports         ports                 // the previous server's ports
	knownStreams  []stream              // recorded by createStreams
	conns         []*nats.Conn          // returned by Connect, closed by Stop

	submissions atomic.Pointer[nats.Conn]    // returned by ConnectSubmissions
	waitingFor  atomic.Pointer[string]       // see Waits
	replicas    atomic.Pointer[replicaWatch] // nil unless this is a data node of a cluster
	tasks       lifecycle.Group              // canceled when Stop begins

	errorLogged chan struct{} // signalled when the server has logged an error
	stopped     chan struct{} // closed when Stop has finished
}

type state int

const (
	stateNew state = iota
	stateStarting
	stateRunning
	stateDown // between two servers during a restart
	stateStopped
)

// New parses and validates nats.conf, without starting anything. Each problem in the file is a
// *natsconf.Error; several are joined in line order.
func New(opts Options) (*Engine, error) {
	opts = opts.withDefaults()
	if err := opts.Validate(); err != nil {
		return nil, err
	}
	vars, err := natsconf.MakeVariables(opts.Keys)
	if err != nil {
		return nil, err
	}
	conf, err := natsconf.Parse(opts.conf(), vars)
	if err != nil {
		return nil, err
	}
	e := &Engine{
		opts: opts, logger: opts.Logger, conf: conf, vars: vars,
		errorLogged: make(chan struct{}, 1), stopped: make(chan struct{}),
	}
	e.power = e.newPowerGuard()
	e.disk = e.newDiskGauge()
	e.files = newStreamFiles()
	e.certificates = newCertificates(conf, e.logger)
	return e, nil
}

// ServerID returns the server's public key, as seen in INFO and by the auth callout. It changes
// with every server restart, and is "" before Start and during a restart.
func (e *Engine) ServerID() string {
	srv, err := e.dialableServer()
	if err != nil {
		return ""
	}
	return srv.ID()
}

// Node returns this node's name: server_name from nats.conf, as a single subject token. It is
// stable across process and server restarts. A standalone server without server_name gets a
// default.
func (e *Engine) Node() string { return e.conf.Node }

// Clustered reports whether there may be other nodes.
func (e *Engine) Clustered() bool { return e.conf.Clustered() }

// DataNodes returns the number of nodes that store the streams.
func (e *Engine) DataNodes() int { return e.conf.Replicas() }

// Stores reports whether this server is a data node, which runs JetStream. If not, other nodes
// of its cluster store the streams.
func (e *Engine) Stores() bool { return e.conf.Server.JetStream }

// CheckPlace returns an error if this is a data node but none of the cluster's routes points to
// this machine. Start runs the same check. The same file may be valid on another machine.
func (e *Engine) CheckPlace(ctx context.Context) error { return e.conf.CheckOwnRoute(ctx) }

// CheckServer returns the configuration errors that nats-server reports only when a server is
// created. The Engine cannot be started afterwards.
func (e *Engine) CheckServer() error { return e.conf.CheckServer() }

// ClientURL returns the URL for services and the nats CLI, such as "nats://127.0.0.1:4222", or
// "" before Start or without a listener. A wildcard listen address is replaced with loopback.
func (e *Engine) ClientURL() string {
	address, err := e.clientAddress()
	switch {
	case err != nil || e.running() == nil:
		return ""
	case e.conf.Server.TLSConfig != nil:
		return "tls://" + address
	}
	return "nats://" + address
}

// Health returns an error unless the server is running and every stream accepts writes.
func (e *Engine) Health() error {
	if e.running() == nil {
		return ErrNotRunning
	}
	var errs []error
	for _, f := range e.Inspect() {
		errs = append(errs, f)
	}
	return errors.Join(errs...)
}

// NativeWebSocket reports whether nats.conf enables nats-server's own WebSocket listener, to
// which the gateway's limits do not apply.
func (e *Engine) NativeWebSocket() bool { return e.conf.Server.Websocket.Port != 0 }

// CalloutIssuer returns the public account key whose user JWTs the server accepts.
func (e *Engine) CalloutIssuer() string { return e.conf.Server.AuthCallout.Issuer }

// SealsCallouts reports whether callout requests are encrypted to Keys.XKey. They are if
// nats.conf names an xkey, or connects to other servers so that requests may leave the process.
func (e *Engine) SealsCallouts() bool { return e.conf.Server.AuthCallout.XKey != "" }

// Pattern returns the account and permissions that nats.conf defines for a role of named keys:
// operator, viewer, service, responder or limited.
func (e *Engine) Pattern(name string) (account string, p jwt.Permissions, err error) {
	return e.conf.Pattern(name)
}

func (e *Engine) running() *server.Server {
	srv, _ := e.runningWithLog()
	return srv
}

func (e *Engine) runningWithLog() (*server.Server, *serverLog) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.state != stateRunning {
		return nil, nil
	}
	return e.srv, e.log
}

// dialableServer returns the server even while the engine is starting, because Start itself connects
// to create the streams.
func (e *Engine) dialableServer() (*server.Server, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.srv == nil || e.state == stateStopped {
		return nil, ErrNotRunning
	}
	return e.srv, nil
}

// wait blocks until done is closed or ctx ends.
func wait(ctx context.Context, done <-chan struct{}) error {
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
