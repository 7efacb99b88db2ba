// Package runstest checks an implementation of runs against transitions.json. The table runs
// against package state, the run service on a real NATS server, and the binary over HTTP.
//
// Each case is a list of rows for one run. A row is a request in its NATS form. Its "user" sends it,
// or else a service. The op "time_out" lets the run's timeout or queue timeout pass. A "run" or a
// "parent" is a suffix of the case's id, so "" is the case's own run, which is the default "run".
//
// "want" has either the err_code in "error", or fields of the run after the request. There, null
// stands for a missing field, "questions" maps ids to states, and "children" omits zeros.
// "run_error" is the run's own error. "event" has each run_event that the row publishes for its run.
// Without it, the row publishes none.
//
// A "get" waits for the effect of a change in another run. Its "event", if any, has all events so far.
package runstest

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

import _ "embed"

//go:embed transitions.json
var table []byte

// Server is an implementation of runs.
type Server interface {
	// Do executes a request of a user, or of a service if user is empty.
	Do(user status.UserID, body []byte) (status.Run, error)
	// TimeOut lets a run's timeout pass, and returns the run.
	TimeOut(run string) status.Run
	// Events returns the run_event of each event that a run has published.
	Events(run string) []string
}

// Run runs the cases one after another, each with a new run.
func Run(t *testing.T, s Server) {
	cases := load(t)
	for _, name := range slices.Sorted(maps.Keys(cases)) {
		runCase(t, s, name, cases[name])
	}
}

// RunInRealTime is Run for a server whose TimeOut can only wait. Each case is a subtest. Those
// with a "time_out" start their run with the given timeout, and wait concurrently.
func RunInRealTime(t *testing.T, timeout time.Duration, serverFor func(*testing.T) Server) {
	var running sync.WaitGroup
	for name, steps := range load(t) {
		run := func() { t.Run(name, func(t *testing.T) { runCase(t, serverFor(t), name, steps) }) }
		if slices.ContainsFunc(steps, func(step map[string]any) bool { return step["op"] == "time_out" }) {
			steps[0]["timeout"] = timeout.String()
			if steps[0]["queue_timeout"] != nil {
				steps[0]["queue_timeout"] = timeout.String()
			}
			running.Go(run)
		} else {
			run()
		}
	}
	running.Wait()
}

func load(t *testing.T) (cases map[string][]map[string]any) {
	testkit.Must(t, json.Unmarshal(table, &cases))
	return cases
}

func runCase(t *testing.T, s Server, name string, steps []map[string]any) {
	for i, step := range steps {
		err := check(s, name, step)
		for start := time.Now(); err != nil && step["op"] == "get" && time.Since(start) < testkit.WaitLimit; time.Sleep(10 * time.Millisecond) {
			err = check(s, name, step)
		}
		if err != nil {
			t.Errorf("%s, row %d: %v", name, i+1, err)
			return
		}
	}
}

func check(s Server, name string, step map[string]any) error {
	step = maps.Clone(step)
	suffix, _ := step["run"].(string)
	if parent, ok := step["parent"].(string); ok {
		step["parent"] = name + parent
	}
	id := name + suffix
	want := map[string]any{"error": nil}
	before := 0
	if step["op"] != "get" {
		want["event"] = ""
		before = len(s.Events(id))
	}
	maps.Copy(want, step["want"].(map[string]any))
	got, err := fieldsOf(send(s, id, step))
	if err != nil {
		return err
	}
	got["event"] = strings.Join(s.Events(id)[before:], " ")
	for name, value := range want {
		if !reflect.DeepEqual(got[name], value) {
			return fmt.Errorf("want %s %v, got %v", name, value, got)
		}
	}
	return nil
}

func send(s Server, id string, step map[string]any) (status.Run, error) {
	if step["op"] == "time_out" {
		return s.TimeOut(id), nil
	}
	user, _ := step["user"].(string)
	delete(step, "user")
	delete(step, "want")
	step["run"] = id
	body, err := json.Marshal(step)
	if err != nil {
		return status.Run{}, err
	}
	return s.Do(status.UserID(user), body)
}

// fieldsOf returns a reply in the form of "want".
func fieldsOf(run status.Run, err error) (map[string]any, error) {
	if refusal, ok := errors.AsType[*status.Error](err); ok {
		return map[string]any{"error": float64(refusal.ErrCode)}, nil
	}
	fields := map[string]any{}
	questions := map[string]any{}
	data, encodeErr := json.Marshal(run)
	err = errors.Join(err, encodeErr, json.Unmarshal(data, &fields))
	for id, q := range run.Questions {
		questions[id] = q.State
	}
	if counts, ok := fields["children"].(map[string]any); ok {
		maps.DeleteFunc(counts, func(_ string, n any) bool { return n == 0.0 })
	}
	fields["questions"] = questions
	fields["run_error"] = fields["error"]
	fields["error"] = nil
	return fields, err
}
