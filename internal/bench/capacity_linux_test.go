//go:build bench

package bench_test

import (
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/bench"
)

func TestRunCapacityDeliversAllTextOnNodeAndCluster(t *testing.T) {
	t.Parallel()
	report, err := bench.RunCapacity(t.Context(), bench.CapacityOptions{
		Statuswire: build(t), Nodes: []int{1, 3}, Rate: 50, P99: time.Minute, First: 4, Max: 4, Duration: 100 * time.Millisecond, Budget: time.Minute, Log: t.Output(),
		Full: 1, Confirm: 200 * time.Millisecond,
	})
	if err != nil {
		t.Fatal(err)
	}
	var text strings.Builder
	err = report.Print(&text)
	for _, want := range []string{"| 1 | Go BufferedPart | carried | 4 |", "| 3 | Go BufferedPart | carried | 4 |", "| 3 | Go BufferedPart | confirmed | 4 |"} {
		if err != nil || !strings.Contains(strings.Join(strings.Fields(text.String()), " "), want) {
			t.Errorf("%v; no %q in:\n%s", err, want, &text)
		}
	}
}
