package engine

import (
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/statuswire/statuswire"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/platform/options"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/store/streams"
)

// Options configures an Engine. Zero values select the defaults.
type Options struct {
	// Config is the text of nats.conf. Default: the shipped file.
	Config []byte
	// ConfigName is the name of the file in errors. Default "nats.conf".
	ConfigName string
	// Listen is the host:port for services and the nats CLI; port 0 picks a free one. Default:
	// from Config.
	Listen string
	// NoListener accepts only connections from this process. A cluster cannot use it.
	NoListener bool
	// MaxClients limits in-process and TCP clients, unless max_connections in Config is lower.
	// Default: from Config.
	MaxClients int
	// StoreDir is the directory for the streams. Required, unless Config sets it.
	StoreDir string
	// DataDir is the data directory, which gets a marker of its format and of StoreDir.
	// Default: none.
	DataDir string
	// Keys holds the installation's keys. Required.
	Keys *keys.Set
	// Retention limits the STATUS stream; the oldest messages are dropped first. Default: 24 h,
	// 1 GiB, and no limit per conversation and category.
	Retention streams.Retention
	// AllowShrink lets lower Retention limits drop stored statuses. By default Start fails with
	// a *streams.ShrinkError. In a cluster, where nodes may have different settings, it instead
	// keeps the stream's limit and logs that.
	AllowShrink bool
	// RepliesBeforeSync acknowledges writes without waiting for the disk, so a power cut can lose them.
	// Removals of access are still synced.
	RepliesBeforeSync bool
	// Webhooks creates the stream WEBHOOKS. Without it, an existing one is left as it is.
	Webhooks bool
	// NativeWebSocket allows a websocket block in Config, which enables nats-server's own
	// listener, where the gateway's limits do not apply. By default such a block is an error.
	NativeWebSocket bool
	// ExternalCallout selects an external auth callout service. Config must name its issuer,
	// and let the callout component receive its replies. By default the built-in callout
	// replies, signing with the issuer in Keys.
	ExternalCallout bool
	// ExternalNATS is true if statuses come from another NATS system. Config may then have no leaf
	// node that delivers them too.
	ExternalNATS bool
	// LineBytes is the longest protocol line that a client or callout connection may send. A
	// larger max_control_line in Config takes precedence. Default: from Config.
	LineBytes int
	// ReadyTimeout limits Start on a standalone server. A cluster node waits for its peers
	// indefinitely. Default 30 s.
	ReadyTimeout time.Duration
	// OnBoot is called once by Start, when Connect works but the listeners are not open and the
	// streams do not exist yet. Optional.
	OnBoot func()
	// OnPublishDenied is called with the subject, after mapping, of each message that a client's
	// permissions do not allow. It must not block. Optional.
	OnPublishDenied func(subject string)
	// Logger receives the server's warnings and errors, and its notices at Debug level.
	// Default: discard.
	Logger *slog.Logger
}

// DefaultOptions returns the defaults. Keys and StoreDir have no default.
func DefaultOptions() Options {
	return Options{
		Config:          statuswire.DefaultNATSConfig(),
		ConfigName:      "nats.conf",
		Retention:       streams.Retention{MaxAge: 24 * time.Hour, MaxBytes: 1 << 30},
		ReadyTimeout:    30 * time.Second,
		OnBoot:          func() {},
		OnPublishDenied: func(string) {},
		Logger:          slog.New(slog.DiscardHandler),
	}
}

func (o Options) withDefaults() Options {
	if len(o.Config) == 0 {
		o.Config = nil // an empty text also means the default
	}
	return options.Fill(o, DefaultOptions())
}

// conf returns the options for parsing nats.conf.
func (o Options) conf() natsconf.Options {
	return natsconf.Options{
		Text: o.Config, Name: o.ConfigName, Listen: o.Listen, NoListener: o.NoListener, MaxClients: o.MaxClients, StoreDir: o.StoreDir,
		NativeWebSocket: o.NativeWebSocket, ExternalCallout: o.ExternalCallout, ExternalNATS: o.ExternalNATS,
		MaxLineBytes: o.LineBytes, StreamBytes: totalStreamBytes(o.Retention), Logger: o.Logger,
	}
}

// Validate returns an error that lists every invalid option. The text of Config is checked by
// New.
func (o Options) Validate() error {
	var errs []error
	bad := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }
	if o.Keys == nil {
		bad("engine: keys are missing")
	}
	errs = append(errs, o.conf().Validate())
	if r := o.Retention; r.MaxAge != 0 && r.MaxAge < time.Second {
		bad("retention: max age %v is too short: use at least 1s", r.MaxAge)
	}
	if r := o.Retention; r.MaxBytes != 0 && r.MaxBytes < 1<<20 {
		bad("retention: max bytes %d is too small: use at least 1048576", r.MaxBytes)
	}
	if r := o.Retention; r.MaxPerSubject < 0 {
		bad("retention: max per subject %d is negative", r.MaxPerSubject)
	}
	if o.ReadyTimeout < 0 {
		bad("ready timeout %v is negative", o.ReadyTimeout)
	}
	return errors.Join(errs...)
}

// Retention returns the retention limits configured on this node.
func (e *Engine) Retention() streams.Retention { return e.opts.Retention }
