package runscope_test

import (
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/internal/protocol/runscope"
	"github.com/statuswire/statuswire/status"
)

func TestScopeHasOnlyItsRunAndSteps(t *testing.T) {
	began := time.Unix(1000, 0)
	listed := began.Add(time.Minute)
	scope := runscope.New("7", runscope.Steps{StartedAt: map[string]time.Time{"old": began}, ListedAt: listed})
	const delta, event = status.RunHeaderDelta, status.RunHeaderEvent
	for _, c := range []struct {
		name, kind, parent, data string
		at                       time.Time
		want                     bool
	}{
		{"the run", delta, "", `{"run":"7"}`, began, true},
		{"its id as a number, before its start", "", "", `{"run":7}`, began, true},
		{"no run", "", "", `{"text":"7","metadata":{"run":"7"}}`, began, false},
		{"another run", delta, "", `{"run":"70"}`, began, false},
		{"another run that also names this one", delta, "", `{"run":"7","run":"8"}`, began, false},
		{"a step", delta, "7", `{"run":"new"}`, began, true},
		{"another run's step", delta, "8", `{"run":"new"}`, began, false},
		{"a step's event", event, "", `{"run":"new","metadata":{"parent":"7"}}`, began, true},
		{"a status that looks like a step's event", status.RunHeaderStatus, "", `{"run":"8","metadata":{"parent":"7"}}`, began, false},
		{"an unmarked status of a listed step", delta, "", `{"run":"old"}`, began, true},
		{"its id before its start", delta, "", `{"run":"old"}`, began.Add(-1), false},
		{"its id after the list", delta, "", `{"run":"old"}`, listed.Add(1), false},
		{"its id at an unknown time", delta, "", `{"run":"old"}`, time.Time{}, false},
		{"its id in another run's step", delta, "8", `{"run":"old"}`, began, false},
		{"its id in the event of a run without a parent", event, "", `{"run":"old","metadata":{}}`, began, false},
	} {
		var header natsproto.Header
		if c.kind != "" {
			header = header.With(status.HeaderRun, c.kind)
		}
		if c.parent != "" {
			header = header.With(runscope.HeaderParent, runscope.Mark(c.parent))
		}
		if got := scope.Selects(header, []byte(c.data), c.at); got != c.want {
			t.Errorf("%s: selected is %t", c.name, got)
		}
	}
}
