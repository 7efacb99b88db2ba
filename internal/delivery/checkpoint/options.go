package checkpoint

import (
	"errors"
	"log/slog"
	"time"

	"github.com/statuswire/statuswire/internal/platform/options"
)

// Options of a Store and its Keeper. Zero means the default everywhere.
type Options struct {
	// Keep is how long marks are kept after their connection has ended. Default 2 min.
	Keep time.Duration
	// MaxKeys is how many keys may have marks, of connections that are open and of
	// such that have ended. Above it the one that ended first is forgotten; if all
	// are open, a new connection gets no marks. Default 10,000.
	MaxKeys int
	// MaxBytes bounds the memory that all marks take, in the same way. It is an
	// estimate. Default 32 MiB.
	MaxBytes int
	// MaxAwayPerUser is how many keys of one user may have marks without an open
	// connection, so that nobody drives out the others. Default 64.
	MaxAwayPerUser int
	// WriteEvery is how often what changed goes to the stream, which is what comes
	// twice after a kill. Default 2 s.
	WriteEvery time.Duration
	// RewriteEvery is how often what did not change goes there again, before the
	// stream's own age limit takes it. Default 1 min.
	RewriteEvery time.Duration
	// MaxWriteRate is how many bytes a second go to the stream on average, which
	// is bounded: above it the writing is less often. Default 1 MiB.
	MaxWriteRate int
	// Timeout bounds one request to the stream, and one try to read it back. Default 5 s.
	Timeout time.Duration
	// Logger takes what an operator should know. Default: discard.
	Logger *slog.Logger
}

// DefaultOptions returns the defaults that the fields name.
func DefaultOptions() Options {
	return Options{
		Keep:           2 * time.Minute,
		MaxKeys:        10_000,
		MaxBytes:       32 << 20,
		MaxAwayPerUser: 64,
		WriteEvery:     2 * time.Second,
		RewriteEvery:   time.Minute,
		MaxWriteRate:   1 << 20,
		Timeout:        5 * time.Second,
		Logger:         slog.New(slog.DiscardHandler),
	}
}

// Validate reports every value that cannot be used.
func (o Options) Validate() error {
	o = options.Fill(o, DefaultOptions())
	return errors.Join(
		options.AtLeast("checkpoint: Keep", o.Keep, time.Millisecond),
		options.AtLeast("checkpoint: MaxKeys", o.MaxKeys, 1),
		options.AtLeast("checkpoint: MaxBytes", o.MaxBytes, 1),
		options.AtLeast("checkpoint: MaxAwayPerUser", o.MaxAwayPerUser, 2),
		options.AtLeast("checkpoint: WriteEvery", o.WriteEvery, time.Millisecond),
		options.AtLeast("checkpoint: RewriteEvery", o.RewriteEvery, time.Millisecond),
		options.AtLeast("checkpoint: MaxWriteRate", o.MaxWriteRate, 1),
		options.AtLeast("checkpoint: Timeout", o.Timeout, time.Millisecond),
	)
}
