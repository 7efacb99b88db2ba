//go:build bench

package bench_test

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/bench"
)

func TestRunClusterMeasuresClusterAndSingleNode(t *testing.T) {
	if testing.Short() {
		t.Skip("builds the binary and takes some seconds")
	}
	opts := bench.DefaultCluster()
	opts.Statuswire, opts.Rounds, opts.Duration, opts.Outstanding, opts.Log = build(t), 1, 200*time.Millisecond, []int{1, 16}, t.Output()
	report, err := bench.RunCluster(t.Context(), opts)
	if err != nil {
		t.Fatal(err)
	}
	for _, round := range append(report.One, report.Cluster...) {
		if round.Same.P50 <= 0 || len(round.Rates) != 2 || round.Rates[1] <= 0 {
			t.Errorf("%+v", round)
		}
	}
	if report.Cluster[0].Other.P50 <= 0 || report.One[0].Other.P50 != 0 {
		t.Errorf("latency to other nodes: %+v with three nodes, %+v with one", report.Cluster[0].Other, report.One[0].Other)
	}
	var text strings.Builder
	if err := report.Print(&text); err != nil || strings.Count(text.String(), "\n| ") != 2 {
		t.Errorf("%v: %s", err, text.String())
	}
}

func TestRunClusterComparesFailovers(t *testing.T) {
	opts := bench.DefaultCluster()
	opts.Statuswire = build(t)
	opts.Before = opts.Statuswire
	opts.Rounds = 1
	opts.Duration = 200 * time.Millisecond
	report, err := bench.RunCluster(t.Context(), opts)
	if err != nil {
		t.Fatal(err)
	}
	var text strings.Builder
	// An election takes seconds, and delivery resumes within the 20 s that are watched.
	stall := regexp.MustCompile(`(?m)\| 1?[0-9]\.\d \([^|]*\|$`)
	if err := report.Print(&text); err != nil || len(stall.FindAllString(text.String(), -1)) != 2 || strings.Contains(text.String(), "| 0.0 (") {
		t.Errorf("%v: %s", err, text.String())
	}
}
