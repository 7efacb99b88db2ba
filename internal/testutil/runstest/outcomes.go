package runstest

import (
	_ "embed"
	"encoding/json"
	"maps"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

//go:embed job_outcomes.json
var jobOutcomes []byte

// Delivery is one job call and its outcome. The legend of job_outcomes.json describes the fields.
type Delivery struct {
	Before, Meanwhile, Work     []string
	Queue, Timeout, Enqueued    string
	Call, Result, Outcome, Logs string
	Impatient, Exclusive, Marks bool
	Signal                      bool
	Commits                     int
	Run, Step, Inner            map[string]any
}

// JobOutcomes returns the cases that Go's job call must pass, by name.
func JobOutcomes(t *testing.T) map[string][]Delivery {
	var file struct{ Cases map[string][]Delivery }
	testkit.Must(t, json.Unmarshal(jobOutcomes, &file))
	maps.DeleteFunc(file.Cases, func(_ string, deliveries []Delivery) bool { return deliveries[0].Signal })
	return file.Cases
}
