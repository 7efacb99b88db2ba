package audit

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"time"

	"github.com/statuswire/statuswire/internal/platform/options"
)

// Options of a Recorder. Zero means the default everywhere.
type Options struct {
	// Window is how long a new record waits for more of its kind before it is
	// written. Default 1 s, at least 10 ms.
	Window time.Duration
	// MaxWindow is how long a record waits at most that goes on for long: the
	// time doubles with each writing. Default 1 min, at least Window.
	MaxWindow time.Duration
	// MaxOpen bounds the records of strangers that wait, and those of users; what
	// finds no room is counted in a record of kind overflow. Default 4096, some
	// 1 KiB each.
	MaxOpen int
	// Share is what one user, or one network of strangers, may have written; what is
	// more is counted in one record. Default 16 records, and one more a minute.
	Quota Quota
	// Strangers and Users bound what is written of all of them together, in bytes of
	// the stream. Default 4 MiB and 40 B a second, 16 MiB and 70 B a second: with the
	// records of what was left out that is less in 90 days than AUDIT holds.
	Anonymous, Users Budget
	// MaxActBytes bounds the acts of administrators that wait for the stream; one
	// more is only logged. Default 16 MiB.
	MaxActionBytes int
	// WriteTimeout bounds the wait for one acknowledgement, after which the
	// record is sent again. Default 2 s.
	WriteTimeout time.Duration
	// RetryWait is the pause before the first repetition; it doubles up to 16
	// times this. Default 250 ms.
	RetryWait time.Duration
	// FlushTimeout bounds what Stop takes, beside its context. Default 5 s.
	FlushTimeout time.Duration
	// Node names this process in each record. Default: it is left out.
	Node string
	// LegacySubscribed reports whether a client subscribes to LegacySubject. Default: never.
	LegacySubscribed func() bool
	// Logger hears of what cannot be written. Default: discard.
	Logger *slog.Logger
}

// Share is so many records at once, and then one each time that Every has passed.
type Quota struct {
	Records int
	Every   time.Duration
}

// Budget is so many bytes at once, and PerSecond more of them.
type Budget struct {
	Burst     int
	PerSecond float64
}

// DefaultOptions are the options with every default filled in.
func DefaultOptions() Options {
	return Options{
		Window:         time.Second,
		MaxWindow:      time.Minute,
		MaxOpen:        4096,
		Quota:          Quota{Records: 16, Every: time.Minute},
		Anonymous:      Budget{Burst: 4 << 20, PerSecond: 40},
		Users:          Budget{Burst: 16 << 20, PerSecond: 70},
		MaxActionBytes: 16 << 20,
		WriteTimeout:   2 * time.Second,
		RetryWait:      250 * time.Millisecond,
		FlushTimeout:   5 * time.Second,
		Logger:         slog.New(slog.DiscardHandler),
	}
}

const minWindow = 10 * time.Millisecond

// Validate reports every value that cannot be used.
func (o Options) Validate() error {
	var errs []error
	if o.Window != 0 && o.Window < minWindow {
		errs = append(errs, fmt.Errorf("audit: window %v is too short: at least %v", o.Window, minWindow))
	}
	if d := o.withDefaults(); d.MaxWindow < d.Window {
		errs = append(errs, fmt.Errorf("audit: max window %v is shorter than the window %v: increase it", d.MaxWindow, d.Window))
	}
	errs = append(errs,
		options.NotNegative("audit: max open records", o.MaxOpen),
		options.NotNegative("audit: records per user or network", o.Quota.Records),
		options.NotNegative("audit: max queued action bytes", o.MaxActionBytes),
		options.NotNegative("audit: burst for unauthenticated clients", o.Anonymous.Burst),
		options.NotNegative("audit: burst for users", o.Users.Burst),
		options.NotNegative("audit: bytes per second for unauthenticated clients", int(math.Floor(o.Anonymous.PerSecond))),
		options.NotNegative("audit: bytes per second for users", int(math.Floor(o.Users.PerSecond))),
		options.NotNegative("audit: record interval per user or network", o.Quota.Every),
		options.NotNegative("audit: write timeout", o.WriteTimeout),
		options.NotNegative("audit: retry wait", o.RetryWait),
		options.NotNegative("audit: flush timeout", o.FlushTimeout),
	)
	return errors.Join(errs...)
}

func (o Options) withDefaults() Options {
	d := DefaultOptions()
	d.MaxWindow = max(d.MaxWindow, o.Window)
	return options.Fill(o, d)
}
