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

// portForwarder is safe for concurrent use.
type portForwarder struct {
	listener  net.Listener
	target    func() (address string, err error)
	identity  Identity
	config    *tls.Config // for forwarded connections
	forwarded sync.Map    // the local addresses of the connections to the target
	tasks     lifecycle.Group
}

// listen starts a port forwarder on a free port. See NewEntrance for the parameters.
func listen(server *tls.Config, current func() []tls.Certificate, target func() (string, error)) (*portForwarder, error) {
	pair, identity, err := generate()
	if err != nil {
		return nil, fmt.Errorf("generate the certificate for local commands: %w", err)
	}
	f := &portForwarder{target: target, identity: identity, config: server.Clone()}
	certificate.Present(f.config, func() []tls.Certificate {
		if own := current(); verifies(own, loopback, true) { // a client may insist on the operator's CA
			return own
		}
		return []tls.Certificate{pair}
	})
	f.config.ClientCAs = x509.NewCertPool()
	if server.ClientCAs != nil {
		f.config.ClientCAs = server.ClientCAs.Clone()
	}
	f.config.ClientCAs.AddCert(pair.Leaf)
	if f.listener, err = net.Listen("tcp", net.JoinHostPort(loopback, "0")); err != nil {
		return nil, fmt.Errorf("open the port for local commands: %w", err)
	}
	f.tasks.Go(f.accept)
	return f, nil
}

// isForwarded reports whether the listener's end of a connection comes from the port forwarder.
func (f *portForwarder) isForwarded(conn net.Conn) bool {
	_, found := f.forwarded.Load(conn.RemoteAddr().String())
	return found
}

func (f *portForwarder) stop() {
	_ = f.listener.Close() // fails only the second time
	f.tasks.Stop()
}

func (f *portForwarder) accept() {
	for {
		client, err := f.listener.Accept()
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil:
			pause.For(f.tasks.Done(), acceptRetryDelay)
		case !f.tasks.Go(func() { f.serve(client) }):
			_ = client.Close()
		}
	}
}

// serve reports no error: the client sees its connection close, as if it had dialled the target.
func (f *portForwarder) serve(client net.Conn) {
	defer client.Close()
	address, err := f.target()
	if err != nil {
		return
	}
	server, err := new(net.Dialer).DialContext(f.tasks.Context(), "tcp", address)
	if err != nil {
		return
	}
	f.forwarded.Store(server.LocalAddr().String(), nil)
	defer server.Close()
	defer f.forwarded.Delete(server.LocalAddr().String()) // before another connection can have the address
	interrupt := func() {
		_ = server.SetDeadline(time.Now())
		_ = client.SetDeadline(time.Now())
	}
	defer context.AfterFunc(f.tasks.Context(), interrupt)()

	var sending sync.WaitGroup
	sending.Go(func() {
		_, _ = io.Copy(server, client)
		_ = server.(*net.TCPConn).CloseWrite() // the listener then closes its end
	})
	_, _ = io.Copy(client, server)
	interrupt()
	sending.Wait()
}
