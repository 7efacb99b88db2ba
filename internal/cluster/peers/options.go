package peers

import (
	"errors"
	"log/slog"
	"time"
)

// Options are the settings of a Peers. Zero means the default.
type Options struct {
	// Hello is how often a node says that it is there. After three and a half that are
	// missing nobody waits for it. All nodes should have the same. Default 1 s.
	HelloInterval time.Duration
	// Patience is how long Ask waits for an answer. Default 900 ms: who asks hears within a second.
	RequestTimeout time.Duration
	// Remember is how long a silent node is named. Default 1 h.
	SilentRetention time.Duration
	// MaxNodes bounds the other nodes that are known. Default 256.
	MaxNodes int
	// Linked returns the nodes that this one is connected to, with since when. It must not
	// wait. Default: none.
	Connected func() map[string]time.Time
	// Logger takes what an operator should know. Default: discard.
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

// Validate says what is wrong with the options.
func (o Options) Validate() error {
	if o.HelloInterval < 0 || o.RequestTimeout < 0 || o.SilentRetention < 0 || o.MaxNodes < 0 {
		return errors.New("peers: durations and counts must not be negative")
	}
	return nil
}

// missed is the silence after which nobody waits for a node.
func (o Options) silenceTimeout() time.Duration { return 3*o.HelloInterval + o.HelloInterval/2 }
