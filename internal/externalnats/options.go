package externalnats

import (
	"cmp"
	"errors"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/statuswire/statuswire/internal/externalnats/externalstream"
	"github.com/statuswire/statuswire/internal/protocol/natslink"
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
	// SubjectPrefix replaces the first token of status.<conversation>.<category> in the other system.
	SubjectPrefix string
	// Stream, if set, is a stream of the other system to read too.
	Stream string
	// StreamPrefix is the prefix of the subjects in Stream. Default: SubjectPrefix.
	StreamPrefix string
	// Consumer names the durable consumer of Stream. Default "statuswire".
	Consumer string
	// JetStreamDomain is the domain of Stream, if that is not the domain of the servers in URLs.
	JetStreamDomain string
}

func (o Options) streamOptions() externalstream.Options {
	return externalstream.Options{
		Stream:       o.Stream,
		Consumer:     cmp.Or(o.Consumer, "statuswire"),
		Domain:       o.JetStreamDomain,
		Prefix:       natslink.PrefixOf(cmp.Or(o.StreamPrefix, o.SubjectPrefix)),
		DirectPrefix: natslink.PrefixOf(o.SubjectPrefix),
	}
}

// CheckPrefix returns an error unless the text is empty, or a prefix of subjects.
func CheckPrefix(prefix string) error { return natslink.PrefixOf(prefix).Check() }

// CheckName returns an error unless the text is empty, or can name a stream or a consumer.
func CheckName(name string) error {
	isForbidden := func(r rune) bool { return strings.ContainsRune(` .*>/\`, r) || !unicode.IsPrint(r) }
	if len(name) > 255 || strings.ContainsFunc(name, isForbidden) {
		return errors.New("the name of a stream or a consumer has up to 255 bytes, without spaces, dots, wildcards or slashes")
	}
	return nil
}

// CheckDomain returns an error unless the text is empty, or can name a JetStream domain.
func CheckDomain(domain string) error {
	if CheckName(domain) != nil {
		return errors.New(`write only the name of the JetStream domain, such as "hub"`)
	}
	return nil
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
	hasSettings := len(logins) > 0 || o.User != "" || o.usesTLS() || o.Stream != ""
	switch {
	case !o.Enabled() && hasSettings:
		return errors.New("urls is empty: list the other system's servers, or remove the block")
	case len(logins) > 1:
		return errors.New("use only one of credentials_file, password_file and token_file")
	case (o.User == "") != (o.PasswordFile == ""):
		return errors.New("user and password_file must be set together")
	case (o.CertFile == "") != (o.KeyFile == ""):
		return errors.New("cert_file and key_file must be set together")
	case o.Stream == "" && (o.StreamPrefix != "" || o.Consumer != ""):
		return errors.New("stream_prefix and consumer need a stream")
	case o.Stream == "" && o.JetStreamDomain != "":
		return errors.New("jetstream_domain needs a stream")
	}
	if err := cmp.Or(CheckPrefix(o.SubjectPrefix), CheckPrefix(o.StreamPrefix), CheckName(o.Stream), CheckName(o.Consumer), CheckDomain(o.JetStreamDomain)); err != nil {
		return err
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
	_, err := o.login(nil, func() {})
	return err
}

func (o Options) usesTLS() bool { return o.CAFile != "" || o.CertFile != "" || o.TLSFirst }
