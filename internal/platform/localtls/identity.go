// Package localtls lets the programs of this machine reach a TLS listener whose certificate names only a
// public host, or that requires client certificates, with verification on (ADR 0055).
//
//	command ─▶ port forwarder on 127.0.0.1 ─▶ listener
//
// The port forwarder copies bytes. For its connections only, the listener presents a certificate that is
// generated at each start, and also accepts that certificate from the client.
package localtls

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"net"
	"time"
)

const loopback = "127.0.0.1"

// Identity is what a local client needs, as PEM. Each field may be empty.
type Identity struct {
	CA        []byte // replaces the system's roots
	Cert, Key []byte
}

// generate returns a self-signed certificate for both ends of a loopback connection.
func generate() (tls.Certificate, Identity, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return tls.Certificate{}, Identity{}, err
	}
	template := &x509.Certificate{
		Subject:     pkix.Name{CommonName: "Statuswire local commands"},
		IPAddresses: []net.IP{net.ParseIP(loopback)},
		NotBefore:   time.Unix(0, 0), // the clock may be set after the start
		NotAfter:    time.Now().AddDate(100, 0, 0),
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	certDER, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		return tls.Certificate{}, Identity{}, err
	}
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return tls.Certificate{}, Identity{}, err
	}
	id := Identity{Cert: encodeCertificates(certDER), Key: pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER})}
	pair, err := tls.X509KeyPair(id.Cert, id.Key)
	return pair, id, err
}

func encodeCertificates(chain ...[]byte) (text []byte) {
	for _, der := range chain {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
	}
	return text
}

// trustIn returns the certificates as PEM, for a client to trust.
func trustIn(pairs []tls.Certificate) (text []byte) {
	for _, pair := range pairs {
		text = append(text, encodeCertificates(pair.Certificate...)...)
	}
	return text
}

// verifies reports whether a client that dials host would accept the first of a listener's certificates,
// which is the one it gets without a server name. If isPinned is false, the client uses the system's roots.
func verifies(pairs []tls.Certificate, host string, isPinned bool) bool {
	if len(pairs) == 0 {
		return false
	}
	leaf, err := x509.ParseCertificate(pairs[0].Certificate[0])
	if err != nil {
		return false
	}
	chain := x509.NewCertPool()
	chain.AppendCertsFromPEM(trustIn(pairs))
	opts := x509.VerifyOptions{DNSName: host, Intermediates: chain}
	if isPinned {
		opts.Roots = chain
	}
	_, err = leaf.Verify(opts)
	return err == nil
}
