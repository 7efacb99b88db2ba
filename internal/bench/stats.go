package bench

import (
	"fmt"
	"slices"
	"time"
)

// spread is the median and the range of a figure over several rounds.
type spread struct{ median, min, max float64 }

// spreadOf returns the spread of figure over the rounds, or zero if there are none.
func spreadOf[Round any](rounds []Round, figure func(Round) float64) spread {
	n := len(rounds)
	if n == 0 {
		return spread{}
	}
	values := make([]float64, n)
	for i, round := range rounds {
		values[i] = figure(round)
	}
	slices.Sort(values)
	return spread{(values[(n-1)/2] + values[n/2]) / 2, values[0], values[n-1]}
}

func medianOf[Round any](rounds []Round, figure func(Round) float64) float64 {
	return spreadOf(rounds, figure).median
}

// ratiosOf returns the spread of the ratios of figure between matching rounds of rounds and base.
func ratiosOf[Round any](rounds, base []Round, figure func(Round) float64) spread {
	ratios := make([]float64, len(rounds))
	for i := range rounds {
		ratios[i] = figure(rounds[i]) / figure(base[i])
	}
	return spreadOf(ratios, func(ratio float64) float64 { return ratio })
}

// format returns "median (min-max)" with the given number of decimals.
func (s spread) format(decimals int) string {
	return fmt.Sprintf("%.*f (%.*f-%.*f)", decimals, s.median, decimals, s.min, decimals, s.max)
}

type latencySummary struct{ p50, p99, p999, max time.Duration }

// summarize sorts latencies in place and returns their percentiles, or zero if there are none.
func summarize(latencies []time.Duration) latencySummary {
	n := len(latencies)
	if n == 0 {
		return latencySummary{}
	}
	slices.Sort(latencies)
	return latencySummary{latencies[n/2], latencies[n*99/100], latencies[n*999/1000], latencies[n-1]}
}

func micros(d time.Duration) float64 { return float64(d) / float64(time.Microsecond) }
func millis(d time.Duration) float64 { return micros(d) / 1000 }
