package localtls

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/platform/lifecycle"
	"github.com/statuswire/statuswire/internal/platform/pause"
)

// acceptRetryDelay follows a failed accept, as when file descriptors have run out.
const acceptRetryDelay = 100 * time.Millisecond

// Relay is safe for concurrent use.
type Relay struct {
	listener net.Listener
	target   func() (address string, err error)
	identity Identity
	config   *tls.Config // for relayed connections
	relayed  sync.Map    // the local addresses of the connections to the target
	tasks    lifecycle.Group
}

// Listen starts a Relay on a free port. server is the listener's configuration, and target returns its
// current address.
func Listen(server *tls.Config, target func() (string, error)) (*Relay, error) {
	pair, identity, err := generate()
	if err != nil {
		return nil, fmt.Errorf("generate the certificate for local commands: %w", err)
	}
	identity.CA = slices.Concat(identity.Cert, ownCertificates(server)) // a client may be sent to the public name
	r := &Relay{target: target, identity: identity, config: server.Clone()}
	if !verifies(server, loopback, true) { // otherwise a client may insist on the operator's CA
		r.config.Certificates = []tls.Certificate{pair}
		r.config.GetCertificate = nil
	}
	r.config.ClientCAs = x509.NewCertPool()
	if server.ClientCAs != nil {
		r.config.ClientCAs = server.ClientCAs.Clone()
	}
	r.config.ClientCAs.AddCert(pair.Leaf)
	if r.listener, err = net.Listen("tcp", net.JoinHostPort(loopback, "0")); err != nil {
		return nil, fmt.Errorf("open the port for local commands: %w", err)
	}
	r.tasks.Go(r.accept)
	return r, nil
}

// Addr returns the address for local clients.
func (r *Relay) Addr() string { return r.listener.Addr().String() }

// Identity returns what those clients need.
func (r *Relay) Identity() Identity { return r.identity }

// ConfigFor is the listener's tls.Config.GetConfigForClient. It leaves other connections alone.
func (r *Relay) ConfigFor(hello *tls.ClientHelloInfo) (*tls.Config, error) {
	if _, isRelayed := r.relayed.Load(hello.Conn.RemoteAddr().String()); isRelayed {
		return r.config, nil
	}
	return nil, nil
}

// Stop closes all connections, and returns when every goroutine has ended. It may be called twice.
func (r *Relay) Stop() {
	_ = r.listener.Close() // fails only the second time
	r.tasks.Stop()
}

func (r *Relay) accept() {
	for {
		client, err := r.listener.Accept()
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil:
			pause.For(r.tasks.Done(), acceptRetryDelay)
		case !r.tasks.Go(func() { r.serve(client) }):
			_ = client.Close()
		}
	}
}

// serve reports no error: the client sees its connection close, as if it had dialled the target.
func (r *Relay) serve(client net.Conn) {
	defer client.Close()
	address, err := r.target()
	if err != nil {
		return
	}
	server, err := new(net.Dialer).DialContext(r.tasks.Context(), "tcp", address)
	if err != nil {
		return
	}
	r.relayed.Store(server.LocalAddr().String(), nil)
	defer server.Close()
	defer r.relayed.Delete(server.LocalAddr().String()) // before another connection can have the address
	interrupt := func() {
		_ = server.SetDeadline(time.Now())
		_ = client.SetDeadline(time.Now())
	}
	defer context.AfterFunc(r.tasks.Context(), interrupt)()

	var sending sync.WaitGroup
	sending.Go(func() {
		_, _ = io.Copy(server, client)
		_ = server.(*net.TCPConn).CloseWrite() // the listener then closes its end
	})
	_, _ = io.Copy(client, server)
	interrupt()
	sending.Wait()
}
