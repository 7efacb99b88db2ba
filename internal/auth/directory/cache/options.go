package cache

import (
	"fmt"
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/platform/options"
)

// Options configures a Directory. A zero field selects its default.
type Options struct {
	// Timeout limits one request to the source. Default 2 s.
	Timeout time.Duration
	// Positive is the TTL of a positive reply, which the source's TTL can only shorten. Default
	// directory.MaxReplyAge.
	Positive time.Duration
	// Negative is the TTL of a negative reply, regardless of the source's TTL. Default 1 s.
	Negative time.Duration
	// LastGood is the maximum age of a positive access decision that is served when the source
	// fails. Default 0, which disables this.
	LastGood time.Duration
	// Known is the maximum age at which a conversation's existence and categories are served
	// from the cache if the source is slow or fails. Default 1 hour.
	Known time.Duration
	// MaxAnswers and MaxNegatives limit the number of cached positive and negative replies. At
	// the limit, an arbitrary entry is evicted. Default 100,000 and 10,000.
	MaxAnswers, MaxNegatives int
	// AcceptUnknown treats conversations that the source does not know as existing, with the
	// default categories.
	AcceptUnknown bool
}

// Validate reports the first invalid option.
func (o Options) Validate() error {
	for _, d := range []struct {
		name  string
		value time.Duration
	}{{"Timeout", o.Timeout}, {"Positive", o.Positive}, {"Negative", o.Negative}, {"LastGood", o.LastGood}, {"Known", o.Known}} {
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
		Timeout: 2 * time.Second, Positive: directory.MaxReplyAge, Negative: time.Second, Known: time.Hour,
		MaxAnswers: 100_000, MaxNegatives: 10_000,
	})
}
