package externalnats

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"

	"github.com/statuswire/statuswire/internal/platform/certificate"
	"github.com/statuswire/statuswire/internal/platform/httpclient"
	"github.com/statuswire/statuswire/internal/platform/keys"
)

// Options says how to reach the other NATS system. The files are read again for each connection
// attempt.
type Options struct {
	// URLs are its client addresses, such as "nats://nats:4222". Without any, nothing connects.
	URLs []string
	// CredentialsFile is a .creds file for operator mode, or a file with an NKey seed.
	CredentialsFile string
	// User and PasswordFile log in with a password.
	User, PasswordFile string
	// TokenFile logs in with a token.
	TokenFile string
	// CAFile holds CA certificates to use instead of the system's.
	CAFile string
	// CertFile and KeyFile hold a client certificate.
	CertFile, KeyFile string
	// TLSFirst begins with the TLS handshake, for a server that has handshake_first.
	TLSFirst bool
}

// Enabled reports whether there is a system to connect to.
func (o Options) Enabled() bool { return len(o.URLs) > 0 }

// CheckURL returns an error unless nats.go can connect to the address. The error does not repeat
// it, because it may contain a password.
func CheckURL(address string) error {
	_, err := parseURL(address)
	return err
}

func parseURL(address string) (*url.URL, error) {
	if !strings.Contains(address, "://") {
		address = "nats://" + address
	}
	u, err := url.Parse(address)
	if err != nil || u.Hostname() == "" || strings.ContainsAny(address, ", ") {
		return nil, errors.New(`write a URL like "nats://host:4222", and percent-encode a password in it`)
	}
	if !slices.Contains([]string{"nats", "tls", "ws", "wss"}, u.Scheme) {
		return nil, errors.New("a URL must begin with nats://, tls://, ws:// or wss://, and name the port for clients, not the one for leaf nodes")
	}
	if _, err := strconv.ParseUint(cmp.Or(u.Port(), "0"), 10, 16); err != nil {
		return nil, errors.New("a URL's port must be a number up to 65535")
	}
	return u, nil
}

// Validate returns an error if the options contradict each other or a file cannot be used.
func (o Options) Validate() error {
	logins := slices.DeleteFunc([]string{o.CredentialsFile, o.PasswordFile, o.TokenFile}, func(file string) bool { return file == "" })
	switch {
	case !o.Enabled() && (len(logins) > 0 || o.User != "" || o.usesTLS()):
		return errors.New("urls is empty: list the other system's servers, or remove the block")
	case len(logins) > 1:
		return errors.New("use only one of credentials_file, password_file and token_file")
	case (o.User == "") != (o.PasswordFile == ""):
		return errors.New("user and password_file must be set together")
	case (o.CertFile == "") != (o.KeyFile == ""):
		return errors.New("cert_file and key_file must be set together")
	}
	var webSockets int
	for _, address := range o.URLs {
		u, err := parseURL(address)
		if err != nil {
			return err
		}
		if strings.HasPrefix(u.Scheme, "ws") {
			webSockets++
		}
	}
	if webSockets > 0 && webSockets < len(o.URLs) {
		return errors.New("urls mixes WebSocket and other URLs: use one kind")
	}
	_, err := o.login()
	return err
}

func (o Options) usesTLS() bool { return o.CAFile != "" || o.CertFile != "" || o.TLSFirst }

// login returns the options for authentication and TLS, after reading each file once.
func (o Options) login() ([]nats.Option, error) {
	var all []nats.Option
	var err error
	switch {
	case o.CredentialsFile != "":
		var option nats.Option
		option, err = credentials(o.CredentialsFile)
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
	content, err := keys.ReadSharedSecret(path, "check its path and its owner")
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

// credentials logs in with a user JWT and its seed, or with a seed alone.
func credentials(path string) (nats.Option, error) {
	read := func() (token string, pair nkeys.KeyPair, err error) {
		content, err := readSecret(path)
		if err != nil {
			return "", nil, err
		}
		pair, err = nkeys.ParseDecoratedUserNKey(content)
		if err != nil {
			return "", nil, fmt.Errorf("%s holds no user's NKey seed: use a .creds file, or a file with a seed that begins with SU", path)
		}
		token, _ = nkeys.ParseDecoratedJWT(content)
		if _, err := jwt.DecodeUserClaims(token); err != nil {
			if strings.Contains(string(content), "JWT--") {
				return "", nil, fmt.Errorf("%s holds no valid user JWT: export the credentials again", path)
			}
			token = ""
		}
		return token, pair, nil
	}
	token, pair, err := read()
	if err != nil {
		return nil, err
	}
	if token == "" {
		public, err := pair.PublicKey()
		return nats.Nkey(public, pair.Sign), err
	}
	return nats.UserJWT(func() (token string, err error) {
		token, pair, err = read()
		return token, err
	}, func(nonce []byte) ([]byte, error) { return pair.Sign(nonce) }), nil
}
