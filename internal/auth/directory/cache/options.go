package cache

import (
	"fmt"
	"time"

	"github.com/statuswire/statuswire/internal/platform/options"
)

// Options are the settings of a Directory. Zero means the default.
type Options struct {
	// Timeout bounds one question to the source. Default 2 s.
	Timeout time.Duration
	// Heard is how long a yes is believed while changes are heard. Default 10 minutes.
	Heard time.Duration
	// Unheard is how long a yes is believed while they are not. Default 5 s.
	Unheard time.Duration
	// Negative is how long a no is believed, whatever the source says. Default 1 s.
	Negative time.Duration
	// LastGood is how long after it was said a yes about a user holds when the source
	// does not answer. Default 0: not at all.
	LastGood time.Duration
	// Known is how long after it was said a conversation counts as one that exists, with
	// the categories of then, until the source answers. Default 1 hour.
	Known time.Duration
	// MaxAnswers bounds the answers that are remembered, MaxNegatives those that are a
	// no. Above it any of them makes room. Default 100,000 and 10,000.
	MaxAnswers, MaxNegatives int
	// AcceptUnknown has every conversation exist: what the source does not know has
	// the default categories.
	AcceptUnknown bool
}

// Validate says which setting makes no sense.
func (o Options) Validate() error {
	for _, d := range []struct {
		name  string
		value time.Duration
	}{{"Timeout", o.Timeout}, {"Heard", o.Heard}, {"Unheard", o.Unheard}, {"Negative", o.Negative}, {"LastGood", o.LastGood}, {"Known", o.Known}} {
		if d.value < 0 {
			return fmt.Errorf("%s is %v: it must not be negative", d.name, d.value)
		}
	}
	if o.MaxAnswers < 0 || o.MaxNegatives < 0 {
		return fmt.Errorf("MaxAnswers is %d, MaxNegatives %d: they must not be negative", o.MaxAnswers, o.MaxNegatives)
	}
	return nil
}

func (o Options) withDefaults() Options {
	return options.Fill(o, Options{
		Timeout: 2 * time.Second, Heard: 10 * time.Minute, Unheard: 5 * time.Second, Negative: time.Second, Known: time.Hour,
		MaxAnswers: 100_000, MaxNegatives: 10_000,
	})
}
