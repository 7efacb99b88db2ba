//go:build bench

package bench_test

import (
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/bench"
)

func TestRunRunsMeasuresDeltasAndCancels(t *testing.T) {
	t.Parallel()
	report, err := bench.RunRuns(t.Context(), bench.RunsOptions{
		Statuswire: build(t), Rate: 200, Duration: 50 * time.Millisecond, Rounds: 1, Cancels: 2, OpenRuns: 3, Idle: 50 * time.Millisecond, Log: t.Output(),
	})
	if err != nil || report.CancelP99 <= 0 {
		t.Fatalf("%+v, %v", report, err)
	}
	var text strings.Builder
	if err := report.Print(&text); err != nil || strings.Count(text.String(), "÷ plain") != 2 {
		t.Errorf("%v: %s", err, &text)
	}
}
