package watchdog

import (
	"errors"
	"log/slog"
	"time"

	"github.com/statuswire/statuswire/internal/platform/options"
)

// Options configures a Watchdog. Zero values select the defaults.
type Options struct {
	// Every is how often the engine is checked. Default 1 s.
	Every time.Duration
	// AnswerTimeout is how long a check may block on the disk before all streams count as
	// failed. Default 5 s.
	AnswerTimeout time.Duration
	// StuckAfter is how long a check may block before the process needs a restart. For a
	// deadlock, a sixth of it is enough. Default 2 min.
	StuckAfter time.Duration
	// ProbeBytes is how much data must be writable before the server is restarted. Default 1
	// MiB: a status has at most 72 KiB, and each stream writes an index.
	ProbeBytes int64
	// ProbeFiles is how many file descriptors must be free. Default 32: a block and an index
	// for each stream, the listeners, and reconnecting services.
	ProbeFiles int
	// RestartTimeout limits one server restart. Default 2 min.
	RestartTimeout time.Duration
	// FirstWait is the minimum time between two restarts. It doubles up to LongestWait while
	// faults keep recurring. Defaults 2 s and 1 min.
	FirstWait, LongestWait time.Duration
	// Calm is how long after a restart the backoff is reset, if the streams are healthy.
	// Default 10 min.
	Calm time.Duration
	// GiveUpAfter is how long restarts may keep failing although the directory is writable.
	// Default 5 min.
	GiveUpAfter time.Duration
	// OnChange is called for every change, in order, from one goroutine. Optional.
	OnChange func(Change)
	// Logger records failures and recoveries. Default: discard.
	Logger *slog.Logger
}

// DefaultOptions returns the defaults.
func DefaultOptions() Options {
	return Options{
		Every:          time.Second,
		AnswerTimeout:  5 * time.Second,
		StuckAfter:     2 * time.Minute,
		ProbeBytes:     1 << 20,
		ProbeFiles:     32,
		RestartTimeout: 2 * time.Minute,
		FirstWait:      2 * time.Second,
		LongestWait:    time.Minute,
		Calm:           10 * time.Minute,
		GiveUpAfter:    5 * time.Minute,
		OnChange:       func(Change) {},
		Logger:         slog.New(slog.DiscardHandler),
	}
}

// Validate returns an error that lists every invalid option.
func (o Options) Validate() error {
	return errors.Join(
		options.NotNegative("storage: every", o.Every),
		options.NotNegative("storage: answer timeout", o.AnswerTimeout),
		options.NotNegative("storage: stuck after", o.StuckAfter),
		options.NotNegative("storage: restart timeout", o.RestartTimeout),
		options.NotNegative("storage: first wait", o.FirstWait),
		options.NotNegative("storage: longest wait", o.LongestWait),
		options.NotNegative("storage: calm", o.Calm),
		options.NotNegative("storage: give up after", o.GiveUpAfter),
		options.NotNegative("storage: probe bytes", o.ProbeBytes),
		options.NotNegative("storage: probe files", o.ProbeFiles),
	)
}

func (o Options) withDefaults() Options {
	d := DefaultOptions()
	d.LongestWait = max(d.LongestWait, o.FirstWait)
	return options.Fill(o, d)
}
