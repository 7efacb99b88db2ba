package main

import (
	"errors"
	"flag"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestRunListsBenchmarksWithoutArguments(t *testing.T) {
	var stdout strings.Builder
	testkit.Must(t, run(t.Context(), nil, &stdout, io.Discard))
	for _, c := range commands {
		if !strings.Contains(stdout.String(), "\n  "+c.name+" ") {
			t.Errorf("%s is missing in:\n%s", c.name, &stdout)
		}
	}
}

func TestSubcommandsKeepReleasedFlags(t *testing.T) {
	for name, want := range map[string]string{
		"allocs":        "sockets statuses",
		"cluster":       "duration nodes rate rounds statuswire v",
		"console":       "browser conversations rounds runs sessions statuswire v",
		"deliver":       "before bytes duration rate rounds row servers sockets statuswire subjects v warm-up",
		"directory":     "at-once conversations logins postgres statuswire users v",
		"feed":          "conversations settle statuswire users v",
		"forged-tokens": "at-once logins rounds statuswire v",
		"hostile-load":  "browsers changes duration half-requests idle joiners junk-tokens logins origins pings rate rest statuswire v",
		"idle":          "after before centrifugo hold only rounds row sockets statuswire subjects v",
		"latency":       "before centrifugo duration only rate redis rounds sockets statuswire subjects tls v warm-up",
		"publish":       "centrifugo duration rate rounds row statuswire v warm-up",
		"reconnect":     "before centrifugo clients live missed only rest rounds statuswire subjects v",
		"replay":        "duration rate readers replayed rounds sockets statuswire stream v",
		"runs":          "before cancels duration idle open rate rounds statuswire v",
		"store":         "conversations keep reads rounds statuswire v",
		"tracing":       "before duration rate rounds statuswire v warm-up",
	} {
		var help strings.Builder
		if err := run(t.Context(), []string{name, "-h"}, io.Discard, &help); !errors.Is(err, flag.ErrHelp) {
			t.Errorf("%s -h: got %v, want flag.ErrHelp", name, err)
		}
		listed := strings.Fields(help.String())
		for flagName := range strings.FieldsSeq(want) {
			if !slices.Contains(listed, "-"+flagName) {
				t.Errorf("%s has no flag -%s", name, flagName)
			}
		}
	}
}

func TestRunRejectsUnknownBenchmarkOrRow(t *testing.T) {
	for args, want := range map[string]string{
		"absent":              `unknown benchmark "absent"`,
		"deliver -row absent": `unknown row "absent": use fanout, busy, subjects or all`,
	} {
		if err := run(t.Context(), strings.Fields(args), io.Discard, io.Discard); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", args, err, want)
		}
	}
}
