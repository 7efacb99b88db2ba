package state_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"

	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// status.RunRequest and status.Run are released, so they cannot share a type for the settings.
func TestEverySettingOfAStartIsStoredAndAnnounced(t *testing.T) {
	settings := map[string]string{
		"title": `"Import"`, "timeout": `"7m0s"`, "cancelable": "false", "controllers": `["alice"]`, "metadata": `{"file":"may.csv"}`,
		"exclusive": `"label"`, "replace": "true", "queue_timeout": `"3h0m0s"`,
	}
	// These select the run and its worker. transitions.json has their cases.
	others := []string{"run", "parent", "attempt", "resume", "worker", "queued", "if_newest", "if_exists", "job"}
	start, _ := runop.Find(runop.Start)
	for _, field := range start.Fields {
		if slices.Contains(others, field) {
			continue
		}
		value, ok := settings[field]
		if !ok {
			t.Errorf("the field %s of a start is not listed in this test", field)
			continue
		}
		for name, c := range map[string]struct{ before, event string }{
			"new run":      {"", state.EventStarted},
			"queued run":   {`{"op":"start","run":"r","queued":true}`, state.EventUpdated},
			"first claim":  {`{"op":"start","run":"r"}`, state.EventUpdated},
			"next attempt": {`{"op":"start","run":"r","attempt":1}`, state.EventRestarted},
		} {
			t.Run(field+"/"+name, func(t *testing.T) {
				m, attempt := newMachine(t), 1
				if c.before != "" {
					_, err := m.Do("", []byte(c.before))
					testkit.Must(t, err)
				}
				if c.event == state.EventRestarted {
					attempt = 2
				}
				clear(m.events)
				run, err := m.Do("", fmt.Appendf(nil, `{"op":"start","run":"r","attempt":%d,"worker":"w",%q:%s}`, attempt, field, value))
				testkit.Must(t, err)
				var reply map[string]json.RawMessage
				testkit.Must(t, json.Unmarshal([]byte(encode(t, run)), &reply))
				if string(reply[field]) != value || !slices.Equal(m.events["r"], []string{c.event}) {
					t.Errorf("got %s with the events %v, want %s with %s", reply[field], m.events["r"], value, c.event)
				}
			})
		}
	}
}
