package status_test

import (
	"testing"

	"github.com/statuswire/statuswire/status"
)

func TestPriorityOrderTreatsUnknownAsNormal(t *testing.T) {
	order := [][]status.Priority{{status.PriorityLow}, {status.PriorityNormal, "", "unheard-of"}, {status.PriorityHigh}, {status.PriorityUrgent}}
	for i, group := range order {
		for j, others := range order {
			for _, p := range group {
				for _, minimum := range others {
					if got := p.AtLeast(minimum); got != (i >= j) {
						t.Errorf("%q at least %q: %v", p, minimum, got)
					}
				}
			}
		}
	}
}
