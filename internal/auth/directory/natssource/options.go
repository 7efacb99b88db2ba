package natssource

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/status"
)

const defaultSubject = "directory"

// Options configures a Source. A zero field selects its default.
type Options struct {
	// Conn is the connection used to query the service. The Source does not close it. Required.
	Conn *nats.Conn
	// Subject is the prefix of <subject>.check, <subject>.conversations and <subject>.changed.
	// Default "directory". If it is changed, nats.conf must allow the new subjects for
	// $ASKER_KEY and $RESPONDER_KEY.
	Subject string
	// Timeout limits each request. Default 1 s.
	Timeout time.Duration
	// Logger receives operational messages. Default: discard.
	Logger *slog.Logger
}

// Validate reports the first missing or invalid option.
func (o Options) Validate() error {
	switch {
	case o.Conn == nil:
		return errors.New("the connection is missing")
	case !IsSubject(cmp.Or(o.Subject, defaultSubject)):
		return fmt.Errorf("the subject %s is invalid: use tokens like %q, without wildcards", status.Quote(o.Subject), defaultSubject)
	case o.Timeout < 0:
		return fmt.Errorf("timeout is %v: it must not be negative", o.Timeout)
	}
	return nil
}

// DefaultOptions returns the defaults of the optional settings.
func DefaultOptions() Options {
	return Options{Subject: defaultSubject, Timeout: time.Second, Logger: slog.New(slog.DiscardHandler)}
}

// IsSubject reports whether s is a valid Options.Subject.
func IsSubject(s string) bool {
	return !strings.ContainsAny(s, " \t\r\n*>") && !strings.Contains("."+s+".", "..")
}
