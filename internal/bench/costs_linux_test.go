//go:build bench

package bench_test

import (
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/bench"
)

func TestRunCostsMeasuresEveryRow(t *testing.T) {
	if testing.Short() {
		t.Skip("builds the binary and waits for an election")
	}
	t.Parallel()
	report, err := bench.RunCosts(t.Context(), bench.CostsOptions{
		Statuswire: build(t), Rows: append(bench.DefaultCosts().Rows, "backlog", "replicas"), Waiting: 3, Later: 100, Inbox: 3, TextBytes: 1000, Hold: 100 * time.Millisecond,
		Hung: 2, Patience: time.Minute, Batches: 2, Log: t.Output(),
	})
	if err != nil || len(report.Costs) != 35 {
		t.Fatalf("%+v, %v", report, err)
	}
	var text strings.Builder
	if err := report.Print(&text); err != nil || strings.Count(text.String(), " MiB") != 11 || strings.Contains(text.String(), "| over ") || strings.Contains(text.String(), "failed") {
		t.Errorf("%v: %s", err, &text)
	}
}
