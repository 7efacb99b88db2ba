package audit

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"time"

	"github.com/statuswire/statuswire/internal/platform/options"
)

// Options configures a Recorder. A zero field selects the default.
type Options struct {
	// Window is how long a new record aggregates equal events before it is written. Default 1
	// s, at least 10 ms.
	Window time.Duration
	// MaxWindow caps the window, which doubles after each write while the events continue.
	// Default 1 min, at least Window.
	MaxWindow time.Duration
	// MaxOpen limits the open records, separately for unauthenticated clients and for users.
	// Excess events are counted in an overflow record. Default 4096, at about 1 KiB each.
	MaxOpen int
	// Quota limits the records per user, or per network for unauthenticated clients. Excess
	// events are counted in one overflow record. Default: a burst of 16, then one per minute.
	Quota Quota
	// Anonymous and Users limit the stream bytes written for all unauthenticated clients and
	// for all users. The defaults are 4 MiB plus 40 B/s and 16 MiB plus 70 B/s. Including
	// overflow records, 90 days at these rates fit in AUDIT.
	Anonymous, Users Budget
	// MaxActionBytes limits the queue of administrative actions. Actions that do not fit are
	// only logged. Default 16 MiB.
	MaxActionBytes int
	// WriteTimeout bounds the wait for one acknowledgement, after which the
	// record is sent again. Default 2 s.
	WriteTimeout time.Duration
	// RetryWait is the delay before the first retry. It doubles up to 16 times this value.
	// Default 250 ms.
	RetryWait time.Duration
	// FlushTimeout limits how long Stop takes, in addition to its context. Default 5 s.
	FlushTimeout time.Duration
	// Node identifies this node in each record. Default: omitted.
	Node string
	// Logger receives write failures. Default: discard.
	Logger *slog.Logger
}

// Quota allows a burst of Records, and then one record per interval Every.
type Quota struct {
	Records int
	Every   time.Duration
}

// Budget allows Burst bytes at once, refilled at PerSecond bytes per second.
type Budget struct {
	Burst     int
	PerSecond float64
}

// DefaultOptions returns the default options.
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

// Validate reports all invalid values.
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
