//go:build bench

package bench

import (
	"testing"
	"time"
)

func TestCapacitySearchEnclosesTheLimit(t *testing.T) {
	t.Parallel()
	opts := CapacityOptions{P99: time.Second, First: 2000, Max: 9000, Budget: time.Hour}
	for limit, want := range map[int][2]int{0: {0, 1}, 300: {296, 312}, 2000: {2000, 2125}, 5100: {5000, 5500}, 20_000: {9000, 0}} {
		var row capacityRow
		err := row.search(opts, func(answers int) (capacityTrial, error) {
			return capacityTrial{answers: answers, p99: opts.P99 + time.Duration(answers-limit)}, nil
		})
		if got := [2]int{row.carried.answers, row.missed.answers}; err != nil || got != want {
			t.Errorf("limit %d: %v, %v; want %v", limit, got, err, want)
		}
	}
}

func TestCapacityIsLoweredUntilLongTrialMeetsTheLimit(t *testing.T) {
	t.Parallel()
	opts := CapacityOptions{P99: time.Second, Confirm: time.Minute}
	for limit, want := range map[int]int{0: 0, 900: 833, 1200: 1200} {
		row := capacityRow{carried: capacityTrial{answers: 1200}}
		err := row.confirm(opts, func(answers int) (capacityTrial, error) {
			return capacityTrial{answers: answers, p99: opts.P99 + time.Duration(answers-limit)}, nil
		})
		if err != nil || row.confirmed.answers != want {
			t.Errorf("limit %d: %d, %v; want %d", limit, row.confirmed.answers, err, want)
		}
	}
}
