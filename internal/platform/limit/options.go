package limit

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"
)

// Sliding window lengths.
const (
	// ChangesPeriod is the window of SubscriptionChanges.
	ChangesPeriod = time.Minute
	// GrantChangesPeriod is the window of GrantChanges.
	GrantChangesPeriod = time.Minute
	// FailedLoginsPeriod is the window of FailedLogins.
	FailedLoginsPeriod = time.Minute
)

// Unlimited, like any negative Rule value, disables the limit. It is allowed in grants, where a
// user JWT writes it as -1, but not in settings.
const Unlimited = -1

// Rule is the value and mode of a limit. Zero is not a default here: it allows nothing.
type Rule struct {
	// Value is the allowed number.
	Value int
	// DryRun counts and reports violations but allows them.
	DryRun bool
}

// check tests whether wanted more fit when used are in use. A request for none always passes,
// even above the limit.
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
	// Message is the error text. $limit, $used and $wait (in seconds) come from the Result. The
	// words before the first colon or comma must identify the Code.
	Message string

	rule func(*Options) *Rule
}

// Kind says what a limit counts, which decides when a client should retry.
type Kind int

// The kinds of limit.
const (
	Concurrent Kind = iota + 1 // resources in use: retry after something is released
	PerSecond                  // retry with backoff
	PerMinute                  // retry after Result.RetryAfter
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

// DefaultOptions returns the defaults, with dry run disabled.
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

// Rule returns a pointer to the named limit's rule, or nil if there is no such limit.
func (o *Options) Rule(name Name) *Rule {
	if s := Lookup(name); s.rule != nil {
		return s.rule(o)
	}
	return nil
}
