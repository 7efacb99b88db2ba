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

// Options are the settings of a Source. Zero means the default.
type Options struct {
	// Conn is the connection on which the service is asked. It stays open. Required.
	Conn *nats.Conn
	// Subject begins all others: <subject>.check, <subject>.conversations and
	// <subject>.changed. Default "directory". Another one nats.conf must allow to
	// $ASKER_KEY and $RESPONDER_KEY.
	Subject string
	// Timeout bounds each question. Default 1 s.
	Timeout time.Duration
	// Silence is how long after the last empty message on Changed changes still count
	// as heard. Default 15 s: a service sends one every 5 s.
	Silence time.Duration
	// Logger takes what an operator should know. Default: discard.
	Logger *slog.Logger
}

// Validate says which setting is missing or makes no sense.
func (o Options) Validate() error {
	switch {
	case o.Conn == nil:
		return errors.New("the connection is missing")
	case !IsSubject(cmp.Or(o.Subject, defaultSubject)):
		return fmt.Errorf("the subject %s is invalid: use tokens like %q, without wildcards", status.Quote(o.Subject), defaultSubject)
	case o.Timeout < 0 || o.Silence < 0:
		return fmt.Errorf("timeout is %v, silence %v: they must not be negative", o.Timeout, o.Silence)
	}
	return nil
}

// DefaultOptions are what the settings that may be left out are then.
func DefaultOptions() Options {
	return Options{Subject: defaultSubject, Timeout: time.Second, Silence: 15 * time.Second, Logger: slog.New(slog.DiscardHandler)}
}

// IsSubject is true for what Options.Subject may be.
func IsSubject(s string) bool {
	return !strings.ContainsAny(s, " \t\r\n*>") && !strings.Contains("."+s+".", "..")
}
