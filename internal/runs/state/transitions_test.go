package state_test

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/internal/testutil/runstest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// machine holds the runs in memory, with simulated time.
type machine struct {
	t       *testing.T
	facts   state.Facts
	records map[string]state.Record
	events  map[string][]string
}

func newMachine(t *testing.T) *machine {
	return &machine{t, state.Facts{Now: time.Unix(1e9, 0), MaxQuestions: 64}, map[string]state.Record{}, map[string][]string{}}
}

// store keeps only what survives the record's encoding.
func (m *machine) store(rec state.Record) {
	if rec.Pending != nil {
		m.events[rec.ID] = append(m.events[rec.ID], rec.Pending.Kind)
	}
	rec.Pending = nil
	m.records[rec.ID], _ = state.Decode([]byte(encode(m.t, rec)))
}

func encode(t *testing.T, v any) string {
	data, err := json.Marshal(v)
	testkit.Must(t, err)
	return string(data)
}

func (m *machine) Do(user status.UserID, body []byte) (status.Run, error) {
	req := state.Request{Conversation: "c", Role: state.RoleService}
	if user != "" {
		req.Role = state.RoleUser
	}
	var refusal *status.Error
	if req.RunRequest, refusal = state.ParseRequest(body, req.Role, false); refusal != nil {
		return status.Run{}, refusal
	}
	req.User, m.facts.Now = user, m.facts.Now.Add(time.Second)
	rec := m.records[req.Run]
	before := encode(m.t, rec)
	out, err := state.Decide(rec, req, m.facts)
	if encode(m.t, rec) != before {
		m.t.Fatalf("%s modified the old record", body)
	}
	if out.Changed {
		m.store(out.Record)
	}
	return out.Reply, err
}

// TimeOut applies the run's next timeout, if one is due within ten minutes.
func (m *machine) TimeOut(run string) status.Run {
	var clock state.Clock
	var timer state.Timer
	rec := m.records[run]
	timer.SetTimeout(&rec)
	for end := m.facts.Now.Add(10 * time.Minute); m.facts.Now.Before(end) && rec.Rev != 0 && !rec.State.Ended(); {
		m.facts.Now = m.facts.Now.Add(state.TickInterval)
		clock.Advance(m.facts.Now, false, time.Time{})
		if e := clock.Due(&rec, timer); e != nil {
			m.store(rec.After(*e, m.facts.Now))
			break
		}
	}
	return m.records[run].View(state.RoleService, "")
}

func (m *machine) Events(run string) []string { return m.events[run] }

func TestTransitions(t *testing.T) {
	t.Parallel()
	runstest.Run(t, newMachine(t))
}
