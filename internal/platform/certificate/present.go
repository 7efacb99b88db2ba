package certificate

import (
	"cmp"
	"crypto/tls"
)

// Present makes config, and its later clones, ask current for the certificates at each handshake, as
// a server and as a client. It chooses among them as crypto/tls does among Config.Certificates.
// current must return at least one.
func Present(config *tls.Config, current func() []tls.Certificate) {
	config.Certificates = nil // they would take precedence for a client that sends no server name
	config.GetCertificate = func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
		all := current()
		if len(all) == 1 {
			return &all[0], nil
		}
		return firstSupported(all, hello.SupportsCertificate, &all[0]), nil
	}
	config.GetClientCertificate = func(request *tls.CertificateRequestInfo) (*tls.Certificate, error) {
		none := &tls.Certificate{}
		return firstSupported(current(), request.SupportsCertificate, none), nil
	}
}

// Disguise returns a configuration that lists the given certificates, for code that only reads that field.
// Its handshakes are those of config, on which Present has been called.
func Disguise(config *tls.Config, listed []tls.Certificate) *tls.Config {
	outer := config.Clone()
	outer.Certificates = listed
	outer.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if config.GetConfigForClient == nil {
			return config, nil
		}
		chosen, err := config.GetConfigForClient(hello)
		return cmp.Or(chosen, config), err
	}
	return outer
}

func firstSupported(all []tls.Certificate, supports func(*tls.Certificate) error, otherwise *tls.Certificate) *tls.Certificate {
	for i := range all {
		if supports(&all[i]) == nil {
			return &all[i]
		}
	}
	return otherwise
}
