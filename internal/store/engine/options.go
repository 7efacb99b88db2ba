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

// Options of an Engine. Zero means the default everywhere.
type Options struct {
	// Config is the text of nats.conf. Default: the shipped file.
	Config []byte
	// ConfigName is the name of the file in errors. Default "nats.conf".
	ConfigName string
	// Listen is host:port for services and the nats CLI; port 0 picks a free
	// one. Default: what Config says.
	Listen string
	// MaxClients bounds the clients, in the process and over TCP, where Config does
	// not bound them closer (max_connections). Default: what Config says.
	MaxClients int
	// StoreDir is the folder of the streams. Required, unless Config says it.
	StoreDir string
	// DataDir is the data directory, which gets a marker of its format and of StoreDir.
	// Default: none.
	DataDir string
	// Keys are the installation's. Required.
	Keys *keys.Set
	// Retention bounds what the stream STATUS keeps; the oldest goes first. Default: 24 h,
	// 1 GiB, 10,000 messages of one category of one conversation.
	Retention streams.Retention
	// AllowShrink lets a lower limit of Retention drop statuses that are stored.
	// Default: Start refuses with a *streams.ShrinkError; in a cluster, whose other
	// servers may have other settings, it keeps the stream's limit, and says so.
	AllowShrink bool
	// NativeWebSocket allows a websocket block in Config: the server's own
	// listener, where the gateway's limits do not hold. Default: such a block is
	// an error.
	NativeWebSocket bool
	// ExternalCallout is for a callout service of somebody else's: Config names its
	// issuer, and lets our part of the callout hear what it answers. Default: ours
	// answers, as the issuer of Keys.
	ExternalCallout bool
	// LineBytes is the longest line that a client may send, a link included; a
	// larger max_control_line in Config holds. Default: what Config says.
	LineBytes int
	// Replicas is the least number of nodes that must keep each stream, 1 to 5: New fails
	// if Config has fewer nodes that store data. Default 1.
	//
	// Deprecated: Every node that stores data keeps every stream. Leave it unset.
	Replicas int
	// ReadyTimeout bounds Start where Config names no cluster: in one it waits for the
	// others as long as that takes. Default 30 s.
	ReadyTimeout time.Duration
	// OnBoot is called by Start, once, when the server takes connections and its streams
	// are not there yet: Connect works by then. In a cluster that may last. Default: nobody.
	OnBoot func()
	// Logger gets the server's warnings and errors, its notices at level Debug.
	// Default: discard.
	Logger *slog.Logger
}

// DefaultOptions are the options with every default filled in; Keys and StoreDir
// have none.
func DefaultOptions() Options {
	return Options{
		Config:       statuswire.DefaultNATSConfig(),
		ConfigName:   "nats.conf",
		Retention:    streams.Retention{MaxAge: 24 * time.Hour, MaxBytes: 1 << 30, MaxPerSubject: 10_000},
		Replicas:     1,
		ReadyTimeout: 30 * time.Second,
		OnBoot:       func() {},
		Logger:       slog.New(slog.DiscardHandler),
	}
}

func (o Options) withDefaults() Options {
	if len(o.Config) == 0 {
		o.Config = nil // an empty text also means the default
	}
	return options.Fill(o, DefaultOptions())
}

// conf is what of it says how nats.conf is read.
func (o Options) conf() natsconf.Options {
	return natsconf.Options{
		Text: o.Config, Name: o.ConfigName, Listen: o.Listen, MaxClients: o.MaxClients, StoreDir: o.StoreDir,
		NativeWebSocket: o.NativeWebSocket, ExternalCallout: o.ExternalCallout, MaxLineBytes: o.LineBytes, StreamBytes: totalStreamBytes(o.Retention), Logger: o.Logger,
	}
}

// Validate reports every value that cannot be used. The text of Config is New's
// to check.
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
	if o.Replicas < 0 || o.Replicas > 5 {
		bad("replicas %d is out of range: use 1 to 5", o.Replicas)
	}
	if o.ReadyTimeout < 0 {
		bad("ready timeout %v is negative", o.ReadyTimeout)
	}
	return errors.Join(errs...)
}

// Retention is how much is kept of what is published, as this server would have it.
func (e *Engine) Retention() streams.Retention { return e.opts.Retention }
