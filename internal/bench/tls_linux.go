package bench

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"sync"
	"time"
)

// certificate is a self-signed certificate for a server on the loopback address.
type certificate struct {
	certFile, keyFile string
	roots             *x509.CertPool
}

func newCertificate(dir string) (c certificate, err error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return c, err
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, IsCA: true, BasicConstraintsValid: true,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		return c, err
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return c, err
	}
	cert := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	c = certificate{filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem"), x509.NewCertPool()}
	c.roots.AppendCertsFromPEM(cert)
	return c, errors.Join(
		os.MkdirAll(dir, 0o700),
		os.WriteFile(c.certFile, cert, 0o600),
		os.WriteFile(c.keyFile, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}), 0o600))
}

// tunnel forwards plain connections over TLS, because a socketSet reads raw sockets and cannot
// speak TLS. Its CPU time counts as the load generator's, not the server's.
type tunnel struct {
	listener net.Listener
	target   string
	config   *tls.Config
	wg       sync.WaitGroup

	mu    sync.Mutex // guards conns
	conns []net.Conn
}

func openTunnel(to string, roots *x509.CertPool) (*tunnel, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	t := &tunnel{listener: listener, target: to, config: &tls.Config{RootCAs: roots}}
	t.wg.Go(t.accept) // returns when the listener is closed
	return t, nil
}

func (t *tunnel) address() string { return t.listener.Addr().String() }

func (t *tunnel) accept() {
	for {
		plain, err := t.listener.Accept()
		if err != nil {
			return
		}
		t.wg.Go(func() { t.forward(plain) }) // returns when either side is closed
	}
}

func (t *tunnel) forward(plain net.Conn) {
	defer plain.Close()
	secure, err := tls.Dial("tcp", t.target, t.config)
	if err != nil {
		return // the client sees its connection close
	}
	defer secure.Close()
	t.mu.Lock()
	t.conns = append(t.conns, plain, secure)
	t.mu.Unlock()
	t.wg.Go(func() { // returns when forward closes the connections
		_, _ = io.Copy(secure, plain)
		_ = secure.Close()
	})
	_, _ = io.Copy(plain, secure)
}

// close closes all connections and waits for the goroutines. It does nothing on a nil tunnel.
func (t *tunnel) close() {
	if t == nil {
		return
	}
	_ = t.listener.Close()
	t.mu.Lock()
	for _, c := range t.conns {
		_ = c.Close()
	}
	t.mu.Unlock()
	t.wg.Wait()
}
