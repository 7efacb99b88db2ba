package localtls

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/platform/certificate"
	"github.com/statuswire/statuswire/internal/platform/lifecycle"
	"github.com/statuswire/statuswire/internal/platform/pause"
)

// acceptRetryDelay follows a failed accept, as when file descriptors have run out.
const acceptRetryDelay = 100 * time.Millisecond

// relay is safe for concurrent use.
type relay struct {
	listener net.Listener
	target   func() (address string, err error)
	identity Identity
	config   *tls.Config // for relayed connections
	relayed  sync.Map    // the local addresses of the connections to the target
	tasks    lifecycle.Group
}

// listen starts a relay on a free port. See NewEntrance for the parameters.
func listen(server *tls.Config, current func() []tls.Certificate, target func() (string, error)) (*relay, error) {
	pair, identity, err := generate()
	if err != nil {
		return nil, fmt.Errorf("generate the certificate for local commands: %w", err)
	}
	r := &relay{target: target, identity: identity, config: server.Clone()}
	certificate.Present(r.config, func() []tls.Certificate {
		if own := current(); verifies(own, loopback, true) { // a client may insist on the operator's CA
			return own
		}
		return []tls.Certificate{pair}
	})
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

// isRelayed reports whether the listener's end of a connection comes from the relay.
func (r *relay) isRelayed(conn net.Conn) bool {
	_, found := r.relayed.Load(conn.RemoteAddr().String())
	return found
}

func (r *relay) stop() {
	_ = r.listener.Close() // fails only the second time
	r.tasks.Stop()
}

func (r *relay) accept() {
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
func (r *relay) serve(client net.Conn) {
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
