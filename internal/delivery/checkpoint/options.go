package checkpoint

import (
	"errors"
	"log/slog"
	"time"

	"github.com/statuswire/statuswire/internal/platform/options"
)

// Options configures a Store and its Keeper. A zero field selects its default.
type Options struct {
	// ResubscribeWithin is how soon after its login a client with the history repeats its
	// subscriptions, not counting a round trip. A later one may be new, and also gets the history.
	// Default 500 ms.
	ResubscribeWithin time.Duration
	// MaxKeys limits the number of keys, over open and closed connections. Above the limit, the
	// oldest disconnected key is evicted. If all keys are connected, a new
	// connection gets no checkpoints. Default 10,000.
	MaxKeys int
	// MaxBytes limits the estimated memory of all checkpoints, with the same eviction rule as
	// MaxKeys. Default 32 MiB.
	MaxBytes int
	// MaxAwayPerUser limits the number of keys without an open connection per user, so that one
	// user cannot evict the keys of others. Default 64.
	MaxAwayPerUser int
	// WriteEvery is the interval at which changes are written to the stream. After a crash,
	// statuses from the last interval are delivered again. Default 2 s.
	WriteEvery time.Duration
	// MaintainEvery is the interval of the heartbeats, and of the checks whether the stream needs
	// compaction. Default 1 min.
	MaintainEvery time.Duration
	// MaxWriteRate limits the average number of bytes written to the stream per second. Above
	// it, writes become less frequent. Default 1 MiB.
	MaxWriteRate int
	// Timeout limits one write to the stream, and one attempt to load it. Default 5 s.
	Timeout time.Duration
	// Logger receives warnings and errors. Default: discard.
	Logger *slog.Logger
}

// DefaultOptions returns the default options.
func DefaultOptions() Options {
	return Options{
		ResubscribeWithin: 500 * time.Millisecond,
		MaxKeys:           10_000,
		MaxBytes:          32 << 20,
		MaxAwayPerUser:    64,
		WriteEvery:        2 * time.Second,
		MaintainEvery:     time.Minute,
		MaxWriteRate:      1 << 20,
		Timeout:           5 * time.Second,
		Logger:            slog.New(slog.DiscardHandler),
	}
}

// Validate returns an error that lists every invalid value.
func (o Options) Validate() error {
	o = options.Fill(o, DefaultOptions())
	return errors.Join(
		options.AtLeast("checkpoint: ResubscribeWithin", o.ResubscribeWithin, time.Nanosecond),
		options.AtLeast("checkpoint: MaxKeys", o.MaxKeys, 1),
		options.AtLeast("checkpoint: MaxBytes", o.MaxBytes, 1),
		options.AtLeast("checkpoint: MaxAwayPerUser", o.MaxAwayPerUser, 2),
		options.AtLeast("checkpoint: WriteEvery", o.WriteEvery, time.Millisecond),
		options.AtLeast("checkpoint: MaintainEvery", o.MaintainEvery, time.Millisecond),
		options.AtLeast("checkpoint: MaxWriteRate", o.MaxWriteRate, 1),
		options.AtLeast("checkpoint: Timeout", o.Timeout, time.Millisecond),
	)
}
