package consumers

import (
	"errors"
	"log/slog"
	"time"

	"github.com/statuswire/statuswire/internal/platform/options"
)

// Options of a Service. Zero means the default everywhere.
type Options struct {
	// MaxConsumers is how many of the stream there may be at once. Default 64.
	MaxConsumers int
	// Timeout bounds what JetStream is asked for one request. Default 2 s.
	Timeout time.Duration
	// Logger hears of failures. Default: discard.
	Logger *slog.Logger
}

// DefaultOptions are the options with every default filled in.
func DefaultOptions() Options {
	return Options{MaxConsumers: 64, Timeout: 2 * time.Second, Logger: slog.New(slog.DiscardHandler)}
}

// Validate reports every value that cannot be used.
func (o Options) Validate() error {
	return errors.Join(
		options.NotNegative("consumers: max consumers", o.MaxConsumers),
		options.NotNegative("consumers: timeout", o.Timeout),
	)
}
