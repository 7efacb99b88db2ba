package consumers

import (
	"errors"
	"log/slog"
	"time"

	"github.com/statuswire/statuswire/internal/platform/options"
)

// Options configures a Service. Zero values select the defaults.
type Options struct {
	// MaxConsumers limits the number of consumers on the stream. Default 64.
	MaxConsumers int
	// IsBucket means that the stream is a key-value bucket, which can only be watched.
	IsBucket bool
	// Timeout limits the JetStream calls made for one request. Default 2 s.
	Timeout time.Duration
	// Logger records failures. Default: discard.
	Logger *slog.Logger
}

// DefaultOptions returns the defaults.
func DefaultOptions() Options {
	return Options{MaxConsumers: 64, Timeout: 2 * time.Second, Logger: slog.New(slog.DiscardHandler)}
}

// Validate returns an error that lists every invalid option.
func (o Options) Validate() error {
	return errors.Join(
		options.NotNegative("consumers: max consumers", o.MaxConsumers),
		options.NotNegative("consumers: timeout", o.Timeout),
	)
}
