package runstest

import (
	"testing"

	"github.com/statuswire/statuswire/internal/protocol/runop"
)

func TestEveryStartFieldHasACase(t *testing.T) {
	used := map[string]bool{"timeout": true} // RunInRealTime adds it
	for _, rows := range load(t) {
		for _, row := range rows {
			for field := range row {
				used[field] = used[field] || row["op"] == runop.Start
			}
		}
	}
	start, _ := runop.Find(runop.Start)
	for _, field := range start.Fields {
		if !used[field] {
			t.Errorf("no start in transitions.json has the field %s", field)
		}
	}
}
