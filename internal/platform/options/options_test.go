package options_test

import (
	"reflect"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/platform/options"
)

type budget struct {
	Burst     int
	PerSecond float64
}

type settings struct {
	Name      string
	Timeout   time.Duration
	NoDefault int
	Budget    budget
	Since     time.Time
	Hosts     []string
	private   int
}

var defaults = settings{Name: "a", Timeout: time.Second, Budget: budget{10, 0.5}, Since: time.Unix(1, 2), Hosts: []string{"h"}}

func TestFillReplacesOnlyUnsetFields(t *testing.T) {
	t.Parallel()
	set := settings{"b", time.Minute, 1, budget{1, 2}, time.Unix(3, 0).UTC(), []string{}, 4}
	negative := settings{"b", -1, -1, budget{-1, -1}, set.Since, set.Hosts, -1}
	for _, c := range []struct {
		name     string
		fill     func(o, defaults settings) settings
		in, want settings
	}{
		{"all zero", options.Fill[settings], settings{}, defaults},
		{"all set", options.Fill[settings], set, set},
		{"part of a nested struct", options.Fill[settings], settings{Budget: budget{Burst: 1}},
			settings{"a", time.Second, 0, budget{1, 0.5}, defaults.Since, defaults.Hosts, 0}},
		{"negative", options.Fill[settings], negative, negative},
		{"non-positive: all zero", options.FillNonPositive[settings], settings{}, defaults},
		{"non-positive: all set", options.FillNonPositive[settings], set, set},
		{"non-positive: negative", options.FillNonPositive[settings], negative,
			settings{"b", time.Second, -1, defaults.Budget, set.Since, set.Hosts, -1}},
	} {
		if got := c.fill(c.in, defaults); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: got %+v, want %+v", c.name, got, c.want)
		}
	}
}

func TestFillSetsNilFunctions(t *testing.T) {
	t.Parallel()
	type hooks struct{ A, B func() int }
	one, two := func() int { return 1 }, func() int { return 2 }
	if got := options.Fill(hooks{A: one}, hooks{two, two}); got.A() != 1 || got.B() != 2 {
		t.Errorf("got %d and %d, want 1 and 2", got.A(), got.B())
	}
}

func TestCheckErrorsIncludeOptionAndValue(t *testing.T) {
	t.Parallel()
	for i, c := range []struct {
		err  error
		want string
	}{
		{options.NotNegative("workers", 0), ""},
		{options.NotNegative("timeout", -time.Second), "timeout -1s is negative: omit it to use the default"},
		{options.AtLeast("workers", 1, 1), ""},
		{options.AtLeast("timeout", 0, time.Millisecond), "timeout is 0s: it must be at least 1ms"},
		{options.ZeroOrAtLeast("workers", 0, 2), ""},
		{options.ZeroOrAtLeast("workers", 2, 2), ""},
		{options.ZeroOrAtLeast("workers", 1, 2), "workers is 1: it must be at least 2, or 0 for the default"},
	} {
		got := ""
		if c.err != nil {
			got = c.err.Error()
		}
		if got != c.want {
			t.Errorf("case %d: got %q, want %q", i, got, c.want)
		}
	}
}
