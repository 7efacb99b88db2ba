package engine

import (
	"net"

	"github.com/statuswire/statuswire/internal/platform/localtls"
)

// LocalAccess says how the programs of this machine connect to the client listener.
type LocalAccess struct {
	// RelayURL is empty if they use ClientURL.
	RelayURL string
	// TLSFirst is true if they must begin with the TLS handshake.
	TLSFirst bool
	localtls.Identity
}

// OpenLocalAccess opens a relay if the listener's TLS settings would keep local programs out. Call it
// before Start, and call the result's stop after Stop.
func (e *Engine) OpenLocalAccess() (_ LocalAccess, stop func(), err error) {
	config := e.conf.Server.TLSConfig
	if config == nil {
		return LocalAccess{}, func() {}, nil
	}
	tlsFirst := e.conf.Server.TLSHandshakeFirst
	if identity, ok := localtls.Direct(config, dialableHost(e.conf.Server.Host)); ok {
		return LocalAccess{TLSFirst: tlsFirst, Identity: identity}, func() {}, nil
	}
	relay, err := localtls.Listen(config, e.clientAddress)
	if err != nil {
		return LocalAccess{}, nil, err
	}
	config.GetConfigForClient = relay.ConfigFor
	return LocalAccess{RelayURL: "tls://" + relay.Addr(), TLSFirst: tlsFirst, Identity: relay.Identity()}, relay.Stop, nil
}

// clientAddress also works while the node waits for its peers.
func (e *Engine) clientAddress() (string, error) {
	srv, err := e.dialableServer()
	if err != nil {
		return "", err
	}
	addr, isOpen := srv.Addr().(*net.TCPAddr)
	if !isOpen {
		return "", ErrNotRunning
	}
	host, port, _ := net.SplitHostPort(addr.String())
	return net.JoinHostPort(dialableHost(host), port), nil
}

// dialableHost replaces a wildcard, and the name localhost, with the loopback address.
func dialableHost(host string) string {
	if host == "" || host == "localhost" || net.ParseIP(host).IsUnspecified() {
		return "127.0.0.1"
	}
	return host
}

// LacksJetStream is natsconf.Config.LacksJetStream.
func (e *Engine) LacksJetStream(name string) bool { return e.conf.LacksJetStream(name) }
