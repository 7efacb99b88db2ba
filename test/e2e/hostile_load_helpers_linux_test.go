package e2e

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/bench"
)

func testHostileLoad(t *testing.T, opts bench.SiegeOptions) {
	opts.Statuswire = binary(t)
	opts.Log = testLog{t}
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	report, err := bench.RunSiege(ctx, opts)
	if err != nil {
		t.Fatal(err)
	}
	var table strings.Builder
	if err := report.Print(&table); err != nil {
		t.Fatal(err)
	}
	t.Logf("%s", &table)

	stats := report.Siege
	if stats.Missing != 0 || stats.Disconnects != 0 || stats.Deliveries == 0 {
		t.Errorf("of %d deliveries %d are missing, and %d good browsers were disconnected", stats.Deliveries, stats.Missing, stats.Disconnects)
	}
	if len(stats.Refused) != 0 || stats.Logins == 0 {
		t.Errorf("%d valid logins succeeded; these failed: %q", stats.Logins, stats.Refused)
	}
	if report.Recorded != opts.Changes {
		t.Errorf("%d of %d changes of access have a record of their own", report.Recorded, opts.Changes)
	}
	if report.LogBytes > 1<<20 {
		t.Errorf("%d bytes were logged", report.LogBytes)
	}

	tried, held := map[string]int{}, 0
	for what, n := range report.Attempts {
		kind, outcome, _ := strings.Cut(what, ": ")
		tried[kind] += n
		switch {
		case outcome == "held to the end" && (kind == "idle connection" || kind == "half a request"):
			held += n
		case kind == "foreign origin" && outcome == "HTTP 101":
			t.Errorf("%s: %d", what, n)
		}
	}
	for _, kind := range []string{"junk token", "foreign origin", "idle connection", "half a request", "pinging socket", "join"} {
		if tried[kind] == 0 {
			t.Errorf("no %s was tried: %v", kind, report.Attempts)
		}
	}
	if report.Attempts["pinging socket: closed by the server"] == 0 {
		t.Errorf("no ping flooder was closed: %v", report.Attempts)
	}
	if perAddress := 200; held == 0 || held > perAddress {
		t.Errorf("the attacker held %d idle connections, want 1 to %d", held, perAddress)
	}
}

// testLog is an io.Writer that writes to the test log.
type testLog struct{ t *testing.T }

func (l testLog) Write(p []byte) (int, error) {
	l.t.Log(strings.TrimSuffix(string(p), "\n"))
	return len(p), nil
}
