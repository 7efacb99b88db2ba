//go:build bench

package bench_test

import (
	"encoding/xml"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/bench"
)

func TestRunOverloadMeasuresAndPlotsEachServer(t *testing.T) {
	t.Parallel()
	opts := bench.DefaultOverload()
	opts.Statuswire, opts.Self, opts.Servers = build(t), os.Args[0], []string{bench.Statuswire, bench.JetStream}
	opts.Row.Sockets, opts.Row.Subjects, opts.Rates, opts.Duration, opts.WarmUp = 5, 5, []int{500}, 200*time.Millisecond, 0
	opts.Rounds = 1
	report, err := bench.RunOverload(t.Context(), opts)
	if err != nil || len(report) != 2 {
		t.Fatalf("%+v, %v", report, err)
	}
	for _, p := range report {
		if p.Sent == 0 || p.P99 == 0 || p.QuietP99 == 0 || p.Rejected != 0 || p.Missing != 0 {
			t.Errorf("%+v", p)
		}
	}
	if plot := report.SVG(); xml.Unmarshal(plot, new(struct{})) != nil || strings.Count(string(plot), "<polyline") != 2 {
		t.Errorf("plot:\n%s", plot)
	}
}
