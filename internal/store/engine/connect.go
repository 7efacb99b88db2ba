package engine

import (
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/protocol/inproc"
	"github.com/statuswire/statuswire/internal/store/natsconf"
)

// HandshakeTimeout bounds the handshake of a connection to the process's own server. That is
// late only for want of a processor, which after the 2 s of nats.go is no reason to give up
// a start. The server itself waits 5 s for a CONNECT and 2 s for its login.
const HandshakeTimeout = 10 * time.Second

// Connect opens a connection inside the process with the permissions of the part.
// It reconnects for ever, after a kick too, and to the next server when there is
// another; Stop closes it if the caller has not.
// Later options win over ours. A part may hold several connections.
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
	if component == natsconf.ComponentBroadcaster || component == natsconf.ComponentFanout { // every status passes these
		pipes = inproc.NewTap(pipes)
	}
	all := append([]nats.Option{
		nats.Name("statuswire " + string(component)),
		nats.InProcessServer(pipes),
		nats.Nkey(public, kp.Sign),
		nats.CustomInboxPrefix("_INBOX_" + string(component)),
		nats.Timeout(HandshakeTimeout),
		nats.MaxReconnects(-1),
		nats.IgnoreAuthErrorAbort(), // the key is known to each server that there will be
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

// as has something done on a connection of the part that ends with it.
func (e *Engine) withConn(component natsconf.Component, do func(*nats.Conn) error) error {
	nc, err := e.Connect(component)
	if err != nil {
		return err
	}
	defer nc.Close()
	return do(nc)
}

// keep remembers the connection for Stop. It is false when Stop was faster.
func (e *Engine) trackConn(nc *nats.Conn) bool {
	e.mu.Lock()
	closed := slices.Clone(e.conns)
	e.mu.Unlock()
	// Not with mu held: a connection that comes back holds its own lock, and asks for the
	// server.
	closed = slices.DeleteFunc(closed, func(old *nats.Conn) bool { return !old.IsClosed() })

	e.mu.Lock()
	defer e.mu.Unlock()
	if e.state == stateStopped {
		return false
	}
	e.conns = append(slices.DeleteFunc(e.conns, func(old *nats.Conn) bool { return slices.Contains(closed, old) }), nc)
	return true
}

// current is the way of the parts' connections to the server that there is: they
// come back to the next one by themselves.
type currentServer struct{ engine *Engine }

// InProcessConn fills nats.InProcessConnProvider.
func (c currentServer) InProcessConn() (net.Conn, error) {
	srv, err := c.engine.dialableServer()
	if err != nil {
		return nil, err
	}
	return srv.InProcessConn()
}
