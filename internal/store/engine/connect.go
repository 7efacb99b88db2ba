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
func (e *Engine) Connect(part natsconf.Part, opts ...nats.Option) (*nats.Conn, error) {
	if _, err := e.dialable(); err != nil {
		return nil, fmt.Errorf("cannot connect component %s: %w", part, err)
	}
	if !slices.Contains(natsconf.Parts(), part) {
		return nil, fmt.Errorf("cannot connect: unknown component %q", part)
	}
	kp := e.vars.Key(part.Variable())
	public, err := kp.PublicKey()
	if err != nil {
		return nil, fmt.Errorf("cannot connect component %s: %w", part, err)
	}
	var pipes nats.InProcessConnProvider = current{e}
	if part == natsconf.PartBroadcaster {
		pipes = ingestPipes{current{e}}
	}
	if part == natsconf.PartBroadcaster || part == natsconf.PartFanout { // every status passes these
		pipes = inproc.NewTap(pipes)
	}
	all := append([]nats.Option{
		nats.Name("statuswire " + string(part)),
		nats.InProcessServer(pipes),
		nats.Nkey(public, kp.Sign),
		nats.CustomInboxPrefix("_INBOX_" + string(part)),
		nats.Timeout(HandshakeTimeout),
		nats.MaxReconnects(-1),
		nats.IgnoreAuthErrorAbort(), // the key is known to each server that there will be
		nats.ReconnectWait(250 * time.Millisecond),
		nats.ErrorHandler(func(_ *nats.Conn, sub *nats.Subscription, err error) {
			subject := ""
			if sub != nil {
				subject = sub.Subject
			}
			e.logger.Warn("error on an internal NATS connection", "part", string(part), "subject", subject, "error", err)
		}),
	}, opts...)
	nc, err := nats.Connect("", all...)
	if err != nil {
		return nil, fmt.Errorf("cannot connect component %s: %w", part, err)
	}
	if !e.keep(nc) {
		nc.Close()
		return nil, fmt.Errorf("cannot connect component %s: %w", part, ErrNotRunning)
	}
	return nc, nil
}

// as has something done on a connection of the part that ends with it.
func (e *Engine) as(part natsconf.Part, do func(*nats.Conn) error) error {
	nc, err := e.Connect(part)
	if err != nil {
		return err
	}
	defer nc.Close()
	return do(nc)
}

// keep remembers the connection for Stop. It is false when Stop was faster.
func (e *Engine) keep(nc *nats.Conn) bool {
	e.mu.Lock()
	ended := slices.Clone(e.conns)
	e.mu.Unlock()
	// Not with mu held: a connection that comes back holds its own lock, and asks for the
	// server.
	ended = slices.DeleteFunc(ended, func(old *nats.Conn) bool { return !old.IsClosed() })

	e.mu.Lock()
	defer e.mu.Unlock()
	if e.state == stateStopped {
		return false
	}
	e.conns = append(slices.DeleteFunc(e.conns, func(old *nats.Conn) bool { return slices.Contains(ended, old) }), nc)
	return true
}

// current is the way of the parts' connections to the server that there is: they
// come back to the next one by themselves.
type current struct{ engine *Engine }

// InProcessConn fills nats.InProcessConnProvider.
func (c current) InProcessConn() (net.Conn, error) {
	srv, err := c.engine.dialable()
	if err != nil {
		return nil, err
	}
	return srv.InProcessConn()
}
