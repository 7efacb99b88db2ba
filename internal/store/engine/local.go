package engine

import (
	"crypto/tls"
	"net"

	"github.com/statuswire/statuswire/internal/platform/localtls"
	"github.com/statuswire/statuswire/internal/store/natsconf"
)

// LocalAccess says how the programs of this machine connect to the client listener.
type LocalAccess struct {
	// TLSFirst is true if they must begin with the TLS handshake.
	TLSFirst bool
	localtls.Access
}

// OpenLocalAccess opens a relay if the listener's TLS settings would keep local programs out. It calls
// publish once before it returns, and again before the listener presents a renewed certificate, until that
// succeeds. Call it before Start, and call stop after Stop.
func (e *Engine) OpenLocalAccess(publish func(LocalAccess) error) (stop func(), err error) {
	block := e.certificates.blocks[natsconf.ClientTLS]
	if block == nil {
		return func() {}, publish(LocalAccess{})
	}
	entrance := localtls.NewEntrance(block.template, block.current, dialableHost(e.conf.Server.Host), e.clientAddress)
	block.template.GetConfigForClient = entrance.ConfigFor
	e.conf.Server.TLSConfig.GetConfigForClient = entrance.ConfigFor
	prepare := func(next []tls.Certificate) error {
		access, err := entrance.Prepare(next)
		if err != nil {
			return err
		}
		return publish(LocalAccess{TLSFirst: e.conf.Server.TLSHandshakeFirst, Access: access})
	}
	if err := prepare(block.current()); err != nil {
		entrance.Stop()
		return nil, err
	}
	block.beforeUse = func(next []tls.Certificate) (done bool) {
		err := prepare(next) // services get the certificate even if this fails
		if err != nil && !block.needsRetry {
			e.logger.Error("local commands may reject the renewed certificate; retrying", "error", err)
		}
		return err == nil
	}
	return entrance.Stop, nil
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
