//go:build bench

package bench_test

import (
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/bench"
)

func TestRunTokensDeliversAllTextAndMarksMerging(t *testing.T) {
	t.Parallel()
	report, err := bench.RunTokens(t.Context(), bench.TokensOptions{Statuswire: build(t), Runs: 3, Rate: 200, Duration: 50 * time.Millisecond, Rounds: 1, Log: t.Output()})
	if err != nil {
		t.Fatal(err)
	}
	var text strings.Builder
	err = report.Print(&text)
	for _, want := range []string{"NATS, pipelined | no | 1.0 |", "Go BufferedPart | yes |"} {
		if err != nil || !strings.Contains(strings.Join(strings.Fields(text.String()), " "), want) {
			t.Errorf("%v; no %q in:\n%s", err, want, &text)
		}
	}
}
