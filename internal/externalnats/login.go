package externalnats

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"strings"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"

	"github.com/statuswire/statuswire/internal/platform/certificate"
	"github.com/statuswire/statuswire/internal/platform/httpclient"
	"github.com/statuswire/statuswire/internal/platform/safefile"
)

// login returns the options for authentication and TLS, after reading each file once. They call
// onReplaced if the credentials have changed in a way that needs new options. store may be nil: see
// Deps.Certificate.
func (o Options) login(store *certificate.Store, onReplaced func()) ([]nats.Option, error) {
	var all []nats.Option
	var err error
	switch {
	case o.CredentialsFile != "":
		var option nats.Option
		option, err = credentialsOption(o.CredentialsFile, onReplaced)
		all = append(all, option)
	case o.PasswordFile != "":
		var password func() string
		password, err = secretIn(o.PasswordFile)
		all = append(all, nats.UserInfoHandler(func() (string, string) { return o.User, password() }))
	case o.TokenFile != "":
		var token func() string
		token, err = secretIn(o.TokenFile)
		all = append(all, nats.TokenHandler(token))
	}
	if err != nil || !o.usesTLS() {
		return all, err
	}
	roots := func() (*x509.CertPool, error) { return httpclient.ReadCA(o.CAFile) }
	if _, err := roots(); err != nil {
		return nil, err
	}
	var identity nats.TLSCertHandler
	if o.CertFile != "" {
		identity = func() (tls.Certificate, error) {
			if store != nil {
				return store.Pair().Certificate, nil
			}
			pair, err := certificate.Read(certificate.Files{Cert: o.CertFile, Key: o.KeyFile})
			if err != nil {
				return tls.Certificate{}, err
			}
			return pair.Certificate, nil
		}
		if _, err := identity(); err != nil {
			return nil, err
		}
	}
	if o.TLSFirst {
		all = append(all, nats.TLSHandshakeFirst())
	}
	return append(all, nats.ClientTLSConfig(identity, roots)), nil
}

func readSecret(path string) ([]byte, error) {
	content, err := safefile.ReadSharedSecret(path, "check its path and its owner")
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return content, nil
}

// secretIn returns a function that reads a one-line secret. While the file is unusable, it returns
// the last good value.
func secretIn(path string) (func() string, error) {
	var secret string
	read := func() error {
		content, err := readSecret(path)
		if err != nil {
			return err
		}
		line := strings.TrimSpace(string(content))
		if line == "" || strings.ContainsAny(line, "\r\n") {
			return fmt.Errorf("%s must hold the secret on one line", path)
		}
		secret = line
		return nil
	}
	return func() string {
		_ = read()
		return secret
	}, read()
}

// credentials are a seed, with either its user JWT or its public NKey.
type credentials struct {
	pair        nkeys.KeyPair
	token, nkey string
}

func readCredentials(path string) (c credentials, err error) {
	raw, err := readSecret(path)
	if err != nil {
		return c, err
	}
	content := trimLines(raw)
	if c.pair, err = nkeys.ParseDecoratedUserNKey(content); err != nil {
		return c, fmt.Errorf("%s holds no user's NKey seed: use a .creds file, or a file with a seed that begins with SU", path)
	}
	token, _ := nkeys.ParseDecoratedJWT(content)
	if _, err := jwt.DecodeUserClaims(token); err == nil {
		c.token = token
		return c, nil
	}
	if bytes.Contains(content, []byte("JWT--")) {
		return c, fmt.Errorf("%s holds no valid user JWT: export the credentials again", path)
	}
	c.nkey, err = c.pair.PublicKey()
	return c, err
}

// trimLines removes the indentation, trailing spaces and empty lines that copying a file adds.
func trimLines(content []byte) (trimmed []byte) {
	for line := range bytes.FieldsFuncSeq(content, func(r rune) bool { return r == '\r' || r == '\n' }) {
		if line = bytes.TrimSpace(line); len(line) > 0 {
			trimmed = append(trimmed, line...)
			trimmed = append(trimmed, '\n')
		}
	}
	return trimmed
}

// credentialsOption reads the file for each login.
func credentialsOption(path string, onReplaced func()) (nats.Option, error) {
	current, err := readCredentials(path)
	if err != nil {
		return nil, err
	}
	reload := func() error {
		latest, err := readCredentials(path)
		switch {
		case err != nil && current.nkey == "":
			return err
		case err != nil: // a seed does not expire, so the last good one applies
		case latest.nkey != current.nkey: // nats.go has no callback for it
			onReplaced()
			return errors.New("credentials_file has a new NKey")
		default:
			current = latest
		}
		return nil
	}
	if current.nkey != "" {
		return nats.Nkey(current.nkey, func(nonce []byte) ([]byte, error) {
			if err := reload(); err != nil {
				return nil, err
			}
			return current.pair.Sign(nonce)
		}), nil
	}
	token := func() (string, error) {
		err := reload()
		return current.token, err
	}
	return nats.UserJWT(token, func(nonce []byte) ([]byte, error) { return current.pair.Sign(nonce) }), nil
}
