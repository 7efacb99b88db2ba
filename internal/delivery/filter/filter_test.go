package filter_test

import (
	"testing"

	"github.com/statuswire/statuswire/internal/delivery/filter"
	"github.com/statuswire/statuswire/status"
)

func TestPassesStoredKeepsRunDeltasAndEvents(t *testing.T) {
	high := filter.Filter{MinPriority: status.PriorityHigh}
	for payload, want := range map[string]bool{
		`{"category":"tool","text":"a","priority":"high"}`:                              true,
		`{"category":"engine","text":"a","run":"r","append":"answer"}`:                  true,
		`{"category":"workflow","text":"a","run":"r","metadata":{"run_event":"ended"}}`: true,
		`{"category":"workflow","text":"a","run":"r","metadata":{"step":1}}`:            false,
		`{"category":"workflow","text":"a","metadata":{"run_event":"ended"}}`:           false,
		`{"category":"engine","text":"a","append":"answer"}`:                            false,
		`{"category":"engine","text":"a","run":"r","append":null}`:                      false,
	} {
		if got := high.PassesStored([]byte(payload)); got != want {
			t.Errorf("%s passes: %t, want %t", payload, got, want)
		}
	}
}
