package engine

import (
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/protocol/inproc"
	"github.com/statuswire/statuswire/internal/store/natsconf"
)

// HandshakeTimeout limits the handshake of an in-process connection. It exceeds the 2 s default
// of nats.go because only CPU starvation delays such a handshake, and that should not fail
// startup. The server itself waits 5 s for CONNECT and 2 s for authentication.
const HandshakeTimeout = 10 * time.Second

// Connect opens an in-process connection with the component's permissions. It reconnects
// indefinitely, including after a kick or a server restart. Stop closes it if the caller has
// not. opts override the defaults. A component may hold several connections.
func (e *Engine) Connect(component natsconf.Component, opts ...nats.Option) (*nats.Conn, error) {
	if _, err := e.dialableServer(); err != nil {
		return nil, fmt.Errorf("cannot connect component %s: %w", component, err)
	}
	if !slices.Contains(natsconf.Components(), component) {
		return nil, fmt.Errorf("cannot connect: unknown component %q", component)
	}
	kp := e.vars.Key(component.Variable())
	public, err := kp.PublicKey()
	if err != nil {
		return nil, fmt.Errorf("cannot connect component %s: %w", component, err)
	}
	var pipes nats.InProcessConnProvider = currentServer{e}
	if component == natsconf.ComponentBroadcaster {
		pipes = ingestPipes{currentServer{e}}
	}
	switch component {
	case natsconf.ComponentBroadcaster, natsconf.ComponentFanout, natsconf.ComponentExternalNATS, // these carry every status
		natsconf.ComponentEdge, natsconf.ComponentRuns: // these read streams in bulk
		pipes = inproc.NewTap(pipes)
	}
	all := append([]nats.Option{
		nats.Name("statuswire " + string(component)),
		nats.InProcessServer(pipes),
		nats.Nkey(public, kp.Sign),
		nats.CustomInboxPrefix("_INBOX_" + string(component)),
		nats.Timeout(HandshakeTimeout),
		nats.MaxReconnects(-1),
		nats.IgnoreAuthErrorAbort(), // the key stays valid across server restarts
		nats.ReconnectWait(250 * time.Millisecond),
		nats.ErrorHandler(func(_ *nats.Conn, sub *nats.Subscription, err error) {
			subject := ""
			if sub != nil {
				subject = sub.Subject
			}
			e.logger.Warn("error on an internal NATS connection", "part", string(component), "subject", subject, "error", err)
		}),
	}, opts...)
	nc, err := nats.Connect("", all...)
	if err != nil {
		return nil, fmt.Errorf("cannot connect component %s: %w", component, err)
	}
	if !e.trackConn(nc) {
		nc.Close()
		return nil, fmt.Errorf("cannot connect component %s: %w", component, ErrNotRunning)
	}
	return nc, nil
}

// withConn calls do with a temporary connection for the component.
func (e *Engine) withConn(component natsconf.Component, do func(*nats.Conn) error) error {
	nc, err := e.Connect(component)
	if err != nil {
		return err
	}
	defer nc.Close()
	return do(nc)
}

// manageStreams calls do with a temporary connection that may read and change the configuration of STATUS.
func (e *Engine) manageStreams(do func(jetstream.JetStream) error) error {
	return e.withConn(natsconf.ComponentStreams, func(nc *nats.Conn) error {
		js, err := jetstream.New(nc)
		if err != nil {
			return err
		}
		return do(js)
	})
}

// trackConn records a connection for Stop to close. It returns false if Stop was already
// called.
func (e *Engine) trackConn(nc *nats.Conn) bool {
	// Call IsClosed without mu: a reconnecting connection holds its own lock while it takes mu
	// to get the server.
	closed := slices.DeleteFunc(e.trackedConns(), func(old *nats.Conn) bool { return !old.IsClosed() })

	e.mu.Lock()
	defer e.mu.Unlock()
	if e.state == stateStopped {
		return false
	}
	e.conns = append(slices.DeleteFunc(e.conns, func(old *nats.Conn) bool { return slices.Contains(closed, old) }), nc)
	return true
}

func (e *Engine) trackedConns() []*nats.Conn {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Clone(e.conns)
}

// currentServer dials whichever server is running, so that the components' connections survive
// a restart.
type currentServer struct{ engine *Engine }

// InProcessConn implements nats.InProcessConnProvider.
func (c currentServer) InProcessConn() (net.Conn, error) {
	srv, err := c.engine.dialableServer()
	if err != nil {
		return nil, err
	}
	return srv.InProcessConn()
}
