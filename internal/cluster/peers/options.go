package peers

import (
	"errors"
	"log/slog"
	"time"
)

// Options configures a Peers. Zero values select the defaults.
type Options struct {
	// HelloInterval is how often a node announces itself. Requests stop waiting for a node
	// after 3.5 intervals of silence. It should be the same on all nodes. Default 1 s.
	HelloInterval time.Duration
	// RequestTimeout is how long Request waits for replies. Default 900 ms, so that callers can
	// respond within a second.
	RequestTimeout time.Duration
	// SilentRetention is how long a silent node stays listed. Default 1 h.
	SilentRetention time.Duration
	// MaxNodes limits how many other nodes are tracked. Default 256.
	MaxNodes int
	// Connected returns the nodes that this one has a route to, with the time each connected.
	// It must not block. Default: none.
	Connected func() map[string]time.Time
	// Logger receives messages for operators. Default: discard.
	Logger *slog.Logger
}

// DefaultOptions returns the defaults.
func DefaultOptions() Options {
	return Options{
		HelloInterval: time.Second, RequestTimeout: 900 * time.Millisecond, SilentRetention: time.Hour, MaxNodes: 256,
		Connected: func() map[string]time.Time { return nil },
		Logger:    slog.New(slog.DiscardHandler),
	}
}

// Validate returns an error if the options are invalid.
func (o Options) Validate() error {
	if o.HelloInterval < 0 || o.RequestTimeout < 0 || o.SilentRetention < 0 || o.MaxNodes < 0 {
		return errors.New("peers: durations and counts must not be negative")
	}
	return nil
}

// silenceTimeout returns the time without messages after which a node counts as silent.
func (o Options) silenceTimeout() time.Duration { return 3*o.HelloInterval + o.HelloInterval/2 }
