//go:build bench

package bench_test

import (
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/bench"
)

func TestRunRunRecoveryMeasuresEveryRow(t *testing.T) {
	if testing.Short() {
		t.Skip("builds the binary and waits for an election")
	}
	t.Parallel()
	report, err := bench.RunRunRecovery(t.Context(), bench.RunRecoveryOptions{
		Statuswire: build(t), Rows: bench.DefaultRunRecovery().Rows, Waiting: 3, Ended: 3, Open: 3, Readers: 2, TextBytes: 500_000, Log: t.Output(),
	})
	if err != nil || len(report.Restarts) != 2 || len(report.Failovers) != 1 {
		t.Fatalf("%+v, %v", report, err)
	}
	var text strings.Builder
	if err := report.Print(&text); err != nil || strings.Count(text.String(), "2 of 2") != 3 {
		t.Errorf("%v: %s", err, &text)
	}
}
