package localtls

import (
	"crypto/tls"
	"slices"
	"sync/atomic"
)

// Access is what local clients need.
type Access struct {
	// ForwarderURL is empty if they dial the listener itself.
	ForwarderURL string
	Identity
}

// Entrance keeps a listener open to local clients while its certificates are renewed. ConfigFor is safe
// for concurrent use; the other methods must be called one at a time.
type Entrance struct {
	server  *tls.Config
	current func() []tls.Certificate
	host    string
	target  func() (address string, err error)

	isPinned  bool                          // clients trust the listener's certificates instead of the system's roots
	forwarder atomic.Pointer[portForwarder] // nil until a certificate needs one
}

// NewEntrance takes the listener's configuration, a function for its current certificates, the host at
// which local clients would dial it, and a function for its current address.
func NewEntrance(server *tls.Config, current func() []tls.Certificate, host string, target func() (string, error)) *Entrance {
	return &Entrance{server: server.Clone(), current: current, host: host, target: target}
}

// Prepare returns an Access that works with both the current certificates and the next ones. It never
// takes away a port forwarder or a file that running clients may use.
func (e *Entrance) Prepare(next []tls.Certificate) (Access, error) {
	trusted := trustIn(slices.Concat(e.current(), next))
	if e.forwarder.Load() == nil && e.server.ClientAuth < tls.RequireAnyClientCert {
		switch {
		case !e.isPinned && verifies(next, e.host, false):
			return Access{}, nil
		case verifies(next, e.host, true):
			e.isPinned = true
			return Access{Identity: Identity{CA: trusted}}, nil
		}
	}
	if e.forwarder.Load() == nil {
		f, err := listen(e.server, e.current, e.target)
		if err != nil {
			return Access{}, err
		}
		e.forwarder.Store(f)
	}
	f := e.forwarder.Load()
	identity := f.identity
	identity.CA = slices.Concat(identity.Cert, trusted) // a client may be sent to the public name
	return Access{ForwarderURL: "tls://" + f.listener.Addr().String(), Identity: identity}, nil
}

// ConfigFor is the listener's tls.Config.GetConfigForClient. It changes only forwarded connections.
func (e *Entrance) ConfigFor(hello *tls.ClientHelloInfo) (*tls.Config, error) {
	if f := e.forwarder.Load(); f != nil && f.isForwarded(hello.Conn) {
		return f.config, nil
	}
	return nil, nil
}

// Stop closes all forwarded connections, and returns when every goroutine has ended. It may be called twice.
func (e *Entrance) Stop() {
	if f := e.forwarder.Load(); f != nil {
		f.stop()
	}
}
