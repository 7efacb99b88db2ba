package limit

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"
)

// Periods of the limits that look back.
const (
	// ChangesPeriod is what SubscriptionChanges counts in: any 60 s.
	ChangesPeriod = time.Minute
	// GrantChangesPeriod is what GrantChanges counts in: any 60 s.
	GrantChangesPeriod = time.Minute
	// FailedLoginsPeriod is what FailedLogins counts in: any 60 s.
	FailedLoginsPeriod = time.Minute
)

// Unlimited, and every other negative value of a Rule, sets no limit. A grant
// may say so (-1 is how a user JWT spells it); a setting may not.
const Unlimited = -1

// Rule is one limit as it holds for somebody. It is taken at its word: 0 allows
// nothing.
type Rule struct {
	// Value is how many are allowed.
	Value int
	// DryRun counts and reports what would be refused, and lets it pass.
	DryRun bool
}

// check asks for wanted more when used are held. What wants nothing passes, even
// above the limit.
func (r Rule) check(name Name, used, wanted int) Result {
	if r.Value < 0 || wanted <= 0 || used+wanted <= r.Value {
		return Result{}
	}
	return Result{Name: name, Limit: r.Value, Used: used, Wanted: wanted, Dry: r.DryRun}
}

// Setting describes one limit.
type Setting struct {
	Name    Name
	Default int
	// Min and Max are the range that Options.Validate accepts.
	Min, Max int
	Kind     Kind
	// AtLogin is true if the limit rejects a login, rather than an upgrade or an operation.
	AtLogin bool
	// Code is the error code that a client gets. Limits on the whole node use "overloaded".
	Code string
	// Message is the error text. $limit, $used and $wait (in seconds) come from the Verdict. The
	// words before the first colon or comma must identify the Code.
	Message string

	rule func(*Options) *Rule
}

// Kind says what a limit counts, which decides when a client should retry.
type Kind int

// The kinds of limit.
const (
	Concurrent Kind = iota + 1 // what is held at once: retry after something is released
	PerSecond                  // retry with backoff
	PerMinute                  // retry after Verdict.RetryAfter
)

// Settings lists every limit.
func Settings() []Setting { return slices.Clone(table) }

// Lookup returns the limit of that name, or the zero Setting if there is none.
func Lookup(name Name) Setting {
	if i := slices.IndexFunc(table, func(s Setting) bool { return s.Name == name }); i >= 0 {
		return table[i]
	}
	return Setting{}
}

// DefaultOptions returns the defaults, nothing in dry-run.
func DefaultOptions() Options { return Options{}.WithDefaults() }

// WithDefaults returns the options with every Value of 0 set to its default.
func (o Options) WithDefaults() Options {
	for _, s := range table {
		s.rule(&o).Value = cmp.Or(s.rule(&o).Value, s.Default)
	}
	return o
}

// Validate reports every setting that is out of its range.
func (o Options) Validate() error {
	var errs []error
	for _, s := range table {
		if v := s.rule(&o).Value; v != 0 && (v < s.Min || v > s.Max) {
			errs = append(errs, fmt.Errorf("%s is %d: it must be between %d and %d", s.Name, v, s.Min, s.Max))
		}
	}
	return errors.Join(errs...)
}

// Rule points at the rule of the limit, for those who go through Settings; nil
// when there is no such limit.
func (o *Options) Rule(name Name) *Rule {
	if s := Lookup(name); s.rule != nil {
		return s.rule(o)
	}
	return nil
}

// PerConversation returns the limit per conversation for someone who sets only the limit per
// connection (0 if not): all of those categories may be in one conversation.
func PerConversation(fallback, perConnection int) int {
	if fallback < 0 || perConnection < 0 {
		return Unlimited
	}
	return max(fallback, perConnection)
}
