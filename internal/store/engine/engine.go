// Package engine runs the embedded NATS server as configured by internal/store/natsconf. It checks
// and migrates the stream directory (storedir*.go), starts, stops and restarts the server, creates
// the streams and buckets, tracks this node's replicas (replica_*.go), manages cluster membership,
// and provides two kinds of in-process connection:
//
//	Connect    a nats.Conn for an internal component, with that component's permissions
//	DialLink   a raw pipe that carries one client's CONNECT and address to the auth callout
package engine

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/platform/lifecycle"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/store/powercut"
)

// Engine is one embedded NATS server. New makes it, Start and Stop are its one
// life. Safe for concurrent use.
type Engine struct {
	opts   Options
	logger *slog.Logger
	conf   *natsconf.Config // as New has read it
	vars   *natsconf.Variables
	power  *powercut.Guard
	files  map[string]*streamFiles // by stream

	confUsed atomic.Bool // a server has been created from conf

	mu            sync.Mutex // guards the fields down to conns
	state         state
	srv           *server.Server // of now; nil before Start, and while another takes its place
	log           *serverLog     // of srv
	booted        chan struct{}  // closed when the server's own Start has returned
	stopRepair    func()         // of repairDiverged for srv
	serverStopped chan struct{}  // closed when the server before has ended; nil: there was none
	ports         ports          // where the server before has listened
	knownStreams  []stream       // what makeStreams has made
	conns         []*nats.Conn   // given out by Connect, closed by Stop

	waitingFor atomic.Pointer[string]       // for what, as Waits says
	replicas   atomic.Pointer[replicaWatch] // nil unless this server stores for a cluster
	tasks      lifecycle.Group              // canceled when Stop begins

	errorLogged chan struct{} // signalled when the server has logged an error
	stopped     chan struct{} // closed when Stop has ended everything
}

type state int

const (
	stateNew state = iota
	stateStarting
	stateRunning
	stateDown // one server has ended and the next one does not run yet
	stateStopped
)

// New parses and checks nats.conf and starts nothing. What is wrong in the file
// is a *natsconf.Error; several are joined, in the order of their lines.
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
	if opts.Replicas > conf.Replicas() {
		return nil, fmt.Errorf("replicas %d: %s provides for %d; list a route to every node that stores data, or leave Replicas unset", opts.Replicas, opts.ConfigName, conf.Replicas())
	}
	e := &Engine{
		opts: opts, logger: opts.Logger, conf: conf, vars: vars,
		errorLogged: make(chan struct{}, 1), stopped: make(chan struct{}),
	}
	e.power, e.files = e.newPowerGuard(), newStreamFiles()
	return e, nil
}

// ServerID is the server's public key as INFO and the auth callout show it; ""
// before Start, and while another server takes the place of one that has ended. Each
// has its own.
func (e *Engine) ServerID() string {
	srv, err := e.dialableServer()
	if err != nil {
		return ""
	}
	return srv.ID()
}

// Node names this server among those of a cluster, as one subject token: server_name
// of nats.conf. It is the same at each start of the process and of the server in it;
// a server alone that has no name there has one too.
func (e *Engine) Node() string { return e.conf.Node }

// Clustered reports whether there may be other nodes.
func (e *Engine) Clustered() bool { return e.conf.Clustered() }

// Stores is false for a server without JetStream: others of its cluster hold the streams.
func (e *Engine) Stores() bool { return e.conf.Server.JetStream }

// CheckPlace is what Start refuses on this machine and may be right on another: a server
// that stores and is none of its cluster's routes.
func (e *Engine) CheckPlace(ctx context.Context) error { return e.conf.CheckOwnRoute(ctx) }

// CheckServer is what the NATS server refuses only when it is made. The Engine cannot be
// started afterwards.
func (e *Engine) CheckServer() error { return e.conf.CheckServer() }

// ClientURL is where services and the nats CLI connect: "nats://127.0.0.1:4222".
// A listener on all addresses is given as the loopback one. "" before Start.
func (e *Engine) ClientURL() string {
	srv := e.running()
	if srv == nil {
		return ""
	}
	addr, ok := srv.Addr().(*net.TCPAddr)
	if !ok {
		return ""
	}
	host := addr.IP
	if host.IsUnspecified() {
		host = net.IPv4(127, 0, 0, 1)
	}
	scheme := "nats"
	if e.conf.Server.TLSConfig != nil {
		scheme = "tls"
	}
	return fmt.Sprintf("%s://%s", scheme, net.JoinHostPort(host.String(), fmt.Sprint(addr.Port)))
}

// Health is nil when the server runs and every stream can store, else what is wrong.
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

// NativeWebSocket reports whether nats.conf opens the server's own WebSocket
// listener, where the gateway's limits do not hold.
func (e *Engine) NativeWebSocket() bool { return e.conf.Server.Websocket.Port != 0 }

// CalloutIssuer is the public account key whose user JWTs the server takes.
func (e *Engine) CalloutIssuer() string { return e.conf.Server.AuthCallout.Issuer }

// SealsCallouts reports whether callout requests are encrypted to Keys.XKey: when
// nats.conf names an xkey, or connects servers with each other so that requests
// may leave the process.
func (e *Engine) SealsCallouts() bool { return e.conf.Server.AuthCallout.XKey != "" }

// Pattern is the account and the permissions that nats.conf gives to named keys:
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

// dialable returns the server once it takes connections: Start itself connects to
// make the streams.
func (e *Engine) dialableServer() (*server.Server, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.srv == nil || e.state == stateStopped {
		return nil, ErrNotRunning
	}
	return e.srv, nil
}

// wait returns when done is closed or the context has ended.
func wait(ctx context.Context, done <-chan struct{}) error {
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
