package watchdog

import (
	"errors"
	"log/slog"
	"time"

	"github.com/statuswire/statuswire/internal/platform/options"
)

// Options of a Watch. Zero means the default everywhere.
type Options struct {
	// Every is how often the engine is asked. Default 1 s.
	Every time.Duration
	// AnswerTimeout is how long the disk may take for an answer before it counts
	// as failing. Default 5 s.
	AnswerTimeout time.Duration
	// StuckAfter is when a look that has not ended means that only a new process
	// helps. Default 2 min.
	StuckAfter time.Duration
	// ProbeBytes is how much the folder must take before a new server is started.
	// Default 1 MiB: a status has at most 72 KiB, and each stream writes an index.
	ProbeBytes int64
	// ProbeFiles is how many file descriptors must be free. Default 32: a block and
	// an index for each stream, the listeners, and services that come back.
	ProbeFiles int
	// RestartTimeout bounds one start of a new server. Default 2 min.
	RestartTimeout time.Duration
	// FirstWait is the least time between two restarts; it doubles up to
	// LongestWait while they do not help for long. Defaults 2 s and 1 min.
	FirstWait, LongestWait time.Duration
	// Calm is how long all must have been well for a restart to be forgotten.
	// Default 10 min.
	Calm time.Duration
	// GiveUpAfter is how long restarts may fail one after the other although the
	// folder takes what is written. Default 5 min.
	GiveUpAfter time.Duration
	// OnChange hears of every change, in order, from one goroutine. Default: nobody.
	OnChange func(Change)
	// Logger says what fails and that it is well again. Default: discard.
	Logger *slog.Logger
}

// DefaultOptions are the options with every default filled in.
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

// Validate reports every value that cannot be used.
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
