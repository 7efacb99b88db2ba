package natsconf

import (
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strconv"
)

// Options holds the file to parse, and the settings that the program rather than the file
// controls.
type Options struct {
	// Text is the content of nats.conf, which is applied on top of the built-in file. It may be
	// empty.
	Text []byte
	// Name is the name of the file in errors. Required.
	Name string
	// Listen is the host:port for services and the nats CLI; port 0 picks a free one. Default:
	// from Text.
	Listen string
	// NoListener accepts only connections from this process. A cluster cannot use it.
	NoListener bool
	// MaxClients limits client connections, unless Text sets a lower limit. Default: from Text.
	MaxClients int
	// StoreDir is the directory for the streams. Required, unless Text sets it.
	StoreDir string
	// StreamBytes is the sum of the streams' size limits, which max_file_store must cover.
	// Default: not checked.
	StreamBytes int64
	// NativeWebSocket allows a websocket block. By default that is an error.
	NativeWebSocket bool
	// ExternalCallout allows an external issuer, and requires that Statuswire can read its
	// replies. By default another issuer is an error.
	ExternalCallout bool
	// ExternalNATS is true if the program takes statuses from another NATS system.
	ExternalNATS bool
	// MaxLineBytes is the longest protocol line that a client may send. A larger
	// max_control_line in Text takes precedence. Default: from Text.
	MaxLineBytes int
	// TLS replaces the tls blocks with these paths (see TLSBlock), whose key pairs are then not read.
	TLS map[string]*tls.Config
	// Logger receives warnings about valid but suspicious settings. Required.
	Logger *slog.Logger
}

// Validate returns an error that lists every invalid option. Text is checked by Parse.
func (o Options) Validate() error {
	var errs []error
	if o.Listen != "" {
		_, _, err := splitAddress(o.Listen)
		errs = append(errs, err)
	}
	if o.MaxLineBytes < 0 || o.MaxLineBytes > 1<<20 {
		errs = append(errs, fmt.Errorf("line bytes %d is out of range: use 0 to 1048576", o.MaxLineBytes))
	}
	return errors.Join(errs...)
}

// splitAddress parses host:port. The host may be empty, and the port may be 0.
func splitAddress(listen string) (host string, port int, err error) {
	host, text, err := net.SplitHostPort(listen)
	if err != nil {
		return "", 0, fmt.Errorf("NATS address %q is not host:port", listen)
	}
	port, err = strconv.Atoi(text)
	if err != nil || port < 0 || port > 65535 {
		return "", 0, fmt.Errorf("NATS address %q: the port must be a number from 0 to 65535", listen)
	}
	return host, port, nil
}
