package natsconf

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strconv"
)

// Options say what is read, and what the program and not the file has to say.
type Options struct {
	// Text is that of nats.conf, which is applied on top of the built-in file. It may be empty.
	Text []byte
	// Name is the name of the file in errors. Required.
	Name string
	// Listen is host:port for services and the nats CLI; port 0 picks a free one.
	// Default: what Text says.
	Listen string
	// MaxClients bounds the clients where Text does not bound them closer. Default:
	// what Text says.
	MaxClients int
	// StoreDir is the folder of the streams. Required, unless Text says it.
	StoreDir string
	// StreamBytes is what all streams may hold at most, for which max_file_store has to have
	// room. Default: it is not looked at.
	StreamBytes int64
	// NativeWebSocket allows a websocket block. Default: it is a fault.
	NativeWebSocket bool
	// ExternalCallout allows an issuer that is not ours, and wants that we hear what it
	// answers. Default: it is a fault.
	ExternalCallout bool
	// LineBytes is the longest line that a client may send; a larger max_control_line
	// in Text holds. Default: what Text says.
	MaxLineBytes int
	// Logger gets what is allowed and may not be meant. Required.
	Logger *slog.Logger
}

// Validate reports every value that cannot be used. Text is Parse's to check.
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

// splitAddress takes host:port apart; the host may be empty, the port may be 0.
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
