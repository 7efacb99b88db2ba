package state_test

import (
	"cmp"
	"encoding/json"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/runop"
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
	if req.Op == runop.Get {
		return m.view(req), nil
	}
	before := encode(m.t, rec)
	out, err := state.Decide(rec, req, m.factsOf(req.Run, cmp.Or(rec.Parent, req.Parent)))
	if encode(m.t, rec) != before {
		m.t.Fatalf("%s modified the old record", body)
	}
	if out.Changed {
		m.store(out.Record)
		m.followUp()
	}
	return m.view(req), err
}

func (m *machine) view(req state.Request) status.Run {
	rec := m.records[req.Run]
	return rec.View(req.Role, req.User, m.factsOf(rec.ID, rec.Parent).Family)
}

func (m *machine) factsOf(run, parent string) state.Facts {
	f := m.facts
	f.Parent = m.records[parent].AsParent()
	for _, step := range m.records {
		if step.Parent != run || run == "" {
			continue
		}
		state.CountStep(&f.Steps, step.State, step.Queued, 1)
		if !step.State.Ended() {
			f.OpenSteps++
		} else if step.EndedAt.After(f.LastStepEnd) {
			f.LastStepEnd = step.EndedAt
		}
	}
	return f
}

func (m *machine) followUp() {
	for _, rec := range m.records {
		if e := rec.FollowUp(m.factsOf(rec.ID, rec.Parent)); e != nil {
			m.store(rec.After(*e, m.facts.Now))
			m.followUp()
			return
		}
	}
}

// TimeOut applies the run's next timeout, if one is due within ten minutes.
func (m *machine) TimeOut(run string) status.Run {
	var clock state.Clock
	var timer state.Timer
	rec := m.records[run]
	timer.SetTimeout(&rec)
	family := m.factsOf(run, rec.Parent).Family
	for end := m.facts.Now.Add(10 * time.Minute); m.facts.Now.Before(end) && rec.Rev != 0 && !rec.State.Ended(); {
		m.facts.Now = m.facts.Now.Add(state.TickInterval)
		clock.Advance(m.facts.Now, false, time.Time{})
		if e, _ := clock.Due(&rec, timer, family); e != nil {
			m.store(rec.After(*e, m.facts.Now))
			m.followUp()
			break
		}
	}
	return m.records[run].View(state.RoleService, "", family)
}

func (m *machine) Events(run string) []string { return m.events[run] }

func TestTransitions(t *testing.T) {
	t.Parallel()
	runstest.Run(t, newMachine(t))
}

func TestQueueTimeoutWaitsForQuestionsAndSteps(t *testing.T) {
	t.Parallel()
	for open, closing := range map[string]string{
		`{"op":"ask","run":"r","question":"q","text":"Go?"}`:  `{"op":"withdraw","run":"r","question":"q"}`,
		`{"op":"start","run":"a","parent":"r","queued":true}`: `{"op":"end","run":"a","state":"completed"}`,
	} {
		m := newMachine(t)
		send := func(body string) {
			_, err := m.Do("", []byte(body))
			testkit.Must(t, err)
		}
		send(`{"op":"start","run":"r","queued":true,"timeout":"1s","queue_timeout":"5m"}`)
		send(open)
		if run := m.TimeOut("r"); run.State.Ended() {
			t.Fatalf("after %s, the run is %s", open, run.State)
		}
		send(closing)
		closedAt := m.facts.Now
		if run := m.TimeOut("r"); run.State != status.RunTimedOut || run.EndedAt.Sub(closedAt).Round(time.Second) != 5*time.Minute {
			t.Errorf("%v after %s, the run is %s", run.EndedAt.Sub(closedAt), closing, run.State)
		}
	}
}

func TestRunOutlastsItsExpectedRetry(t *testing.T) {
	t.Parallel()
	m := newMachine(t)
	for _, run := range []string{"cancelled", "forgotten"} {
		for _, fields := range []string{`"op":"start","queue_timeout":"1m"`, `"op":"release","error":"boom","retry_in":"5m"`} {
			_, err := m.Do("", []byte(`{"run":"`+run+`",`+fields+`}`))
			testkit.Must(t, err)
		}
	}
	releasedAt := m.facts.Now
	_, err := m.Do("alice", []byte(`{"op":"cancel","run":"cancelled"}`))
	testkit.Must(t, err)
	if kept := m.records["cancelled"].WorkerExpectedUntil().Sub(releasedAt); kept.Round(time.Minute) != 6*time.Minute {
		t.Errorf("the cancel is kept for %v", kept)
	}
	if run := m.TimeOut("forgotten"); run.EndedAt.Sub(releasedAt).Round(time.Second) != 6*time.Minute || string(run.Error) != `"boom"` {
		t.Errorf("the run times out after %v, with the error %s", run.EndedAt.Sub(releasedAt), run.Error)
	}
}

func TestTakenAtIsTheFirstWorkersStart(t *testing.T) {
	t.Parallel()
	for first, want := range map[string]time.Duration{`"queued":true`: time.Second, `"attempt":1`: 0} {
		m := newMachine(t)
		for _, fields := range []string{`"op":"start",` + first, `"op":"start","attempt":1`, `"op":"release"`, `"op":"start","attempt":2`} {
			_, err := m.Do("", []byte(`{"run":"r",`+fields+`}`))
			testkit.Must(t, err)
		}
		if run := m.records["r"]; cmp.Or(run.TakenAt, run.StartedAt).Sub(run.StartedAt) != want {
			t.Errorf("with %s, the run starts at %v and is taken at %v", first, run.StartedAt, run.TakenAt)
		}
	}
}
