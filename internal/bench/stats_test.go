package bench

import (
	"testing"
	"time"
)

func TestSpreadHasMedianAndRange(t *testing.T) {
	rounds := []time.Duration{8 * time.Second, time.Second, 2 * time.Second, 3 * time.Second}
	if got, want := spreadOf(rounds, time.Duration.Seconds).format(1), "2.5 (1.0-8.0)"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if got, want := ratiosOf(rounds[:2], rounds[2:], time.Duration.Seconds).format(2), "2.17 (0.33-4.00)"; got != want {
		t.Errorf("got ratios %s, want %s", got, want)
	}
}

func TestSummarizeReturnsPercentiles(t *testing.T) {
	latencies := make([]time.Duration, 2000)
	for i := range latencies {
		latencies[i] = time.Duration(1999 - i)
	}
	if got, want := summarize(latencies), (latencySummary{1000, 1980, 1998, 1999}); got != want {
		t.Errorf("got %v, want %v", got, want)
	}
	if got := summarize(nil); got != (latencySummary{}) {
		t.Errorf("got %v without latencies, want zero", got)
	}
}
