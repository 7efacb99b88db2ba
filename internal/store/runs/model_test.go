package runs_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/store/runs"
	"github.com/statuswire/statuswire/internal/store/streams"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// modelRun is what a run must be. The zero value has not started.
type modelRun struct {
	id        string
	impatient bool // times out when the test lets time pass
	state     status.RunState
	cancelled status.UserID
	parts     map[string]string
	ids       map[string]bool
	questions map[string]status.UserID // who answered; empty while open
	events    []string                 // the kind of each, and the state if it changed
}

func (m *modelRun) event(kind string, state status.RunState) {
	if !state.Ended() && slices.Contains(slices.Collect(maps.Values(m.questions)), "") {
		state = status.RunWaiting
	}
	if state != m.state {
		kind += " " + string(state)
	}
	m.state, m.events = state, append(m.events, kind)
}

// refusal is the error for an operation that needs an open run.
func (m *modelRun) refusal() *status.Error {
	switch {
	case m.state == "":
		return status.ErrRunNotFound
	case m.state.Ended():
		return status.ErrRunEnded
	}
	return nil
}

// trial applies random operations to a server and to the model.
type trial struct {
	*server
	random   *rand.Rand
	runs     []*modelRun
	archived bool // ended runs may have forgotten their ids
}

// interrupted sometimes crashes the service while the operation is in progress, and then retries
// it as a client would. It reports whether it did.
func (x *trial) interrupted(op func() *status.Error) (bad *status.Error, retried bool) {
	if x.random.IntN(5) > 0 {
		return op(), false
	}
	service, crashed := x.Service, make(chan struct{})
	time.AfterFunc(time.Duration(x.random.IntN(600))*time.Microsecond, func() {
		service.Crash()
		close(crashed)
	})
	bad = op()
	<-crashed
	x.restart()
	if bad != nil && bad.Retryable() {
		return op(), true
	}
	return bad, false
}

func (x *trial) request(user status.UserID, want *status.Error, format string, args ...any) {
	x.t.Helper()
	body := fmt.Sprintf(format, args...)
	bad, retried := x.interrupted(func() *status.Error {
		_, bad := x.try(user, body)
		return bad
	})
	if retried && want == nil && bad != nil && bad.Is(status.ErrQuestionClosed) {
		return // the first attempt won, as compare will confirm
	}
	x.check(body, bad, want)
}

func (x *trial) step() {
	m := x.runs[x.random.IntN(len(x.runs))]
	user := status.UserID("user" + strconv.Itoa(x.random.IntN(3)))
	q := "q" + strconv.Itoa(x.random.IntN(3))
	winner, asked := m.questions[q]
	want := m.refusal()
	switch n := x.random.IntN(100); {
	case n < 12:
		x.request("", nil, `{"op":"start","run":%q,"timeout":%q}`, m.id, map[bool]string{true: "30m", false: "168h"}[m.impatient])
		if m.state == "" {
			m.event("started", status.RunRunning)
		}
	case n < 55:
		x.appendTo(m)
	case n < 62:
		x.request(user, want, `{"op":"cancel","run":%q}`, m.id)
		if want == nil && m.cancelled == "" {
			m.cancelled = user
			m.event("cancel_requested", status.RunRunning)
		}
	case n < 70:
		if asked {
			want = nil
		}
		x.request("", want, `{"op":"ask","run":%q,"question":%q,"text":"Go?"}`, m.id, q)
		if want == nil && !asked {
			m.questions[q] = ""
			m.event("asked", status.RunRunning)
		}
	case n < 84:
		switch {
		case m.state == "":
		case !asked:
			want = status.ErrQuestionNotFound
		case winner != "" || m.state.Ended():
			want = status.ErrQuestionClosed
		}
		x.request(user, want, `{"op":"answer","run":%q,"question":%q,"value":%q}`, m.id, q, user)
		if want == nil {
			m.questions[q] = user
			m.event("answered", status.RunRunning)
		}
	case n < 88:
		state := []status.RunState{status.RunCompleted, status.RunFailed, status.RunCancelled}[x.random.IntN(3)]
		if state == m.state {
			want = nil
		}
		x.request("", want, `{"op":"end","run":%q,"state":%q}`, m.id, state)
		if m.refusal() == nil {
			m.event("ended", state)
		}
	case n < 90:
		x.elapse()
	case n < 94:
		x.restart()
	default:
		x.compare(m)
	}
}

func (x *trial) appendTo(m *modelRun) {
	part, id := "p"+strconv.Itoa(x.random.IntN(2)), strconv.Itoa(x.random.IntN(40))
	text := []string{" ", "\n", "é😀", `"<\`, "word" + id}[x.random.IntN(5)]
	if m.state == "" {
		id = m.id + id // the publisher's own data
	}
	bad, _ := x.interrupted(func() *status.Error { return x.publish("engine", delta(m.id, part, id, text)) })
	switch {
	case m.state.Ended() && !m.ids[id]:
		x.check("a delta after the end", bad, status.ErrRunEnded)
	case m.state.Ended() && x.archived && bad != nil:
		x.check("a late retry", bad, status.ErrRunEnded)
	default:
		x.check("a delta", bad, nil)
	}
	if m.refusal() == nil && !m.ids[id] {
		m.ids[id] = true
		m.parts[part] += text
	}
}

func (x *trial) elapse() {
	x.Elapse(time.Hour)
	x.archived = true
	for _, m := range x.runs {
		if m.impatient && m.state == status.RunRunning {
			testkit.Eventually(x.t, m.id+" ends", func() bool {
				if x.do("", nil, `{"op":"get","run":%q,"wait":"3s","rev":%d}`, m.id, len(m.events)).State.Ended() {
					return true
				}
				x.Elapse(time.Hour) // a stall of the test has restarted the timeout
				return false
			})
			m.event("ended", status.RunTimedOut)
		}
	}
}

func (x *trial) compare(m *modelRun) {
	x.t.Helper()
	if m.state == "" {
		x.do("", status.ErrRunNotFound, `{"op":"get","run":%q}`, m.id)
		return
	}
	got := x.get(m.id)
	winners := map[string]status.UserID{}
	for id, q := range got.Questions {
		if winners[id] = ""; q.Answer != nil && string(q.Answer.Value) == strconv.Quote(string(q.Answer.User)) {
			winners[id] = q.Answer.User
		}
	}
	if got.State != m.state || got.CancelledBy != m.cancelled || !maps.Equal(got.Parts, m.parts) || !maps.Equal(winners, m.questions) || int(got.Rev) != len(m.events) {
		x.t.Fatalf("%s:\n got %+v\nwant %+v", x.c, got, m)
	}
	var events []string
	parts := map[string]string{}
	for _, s := range x.stored(m.id) {
		switch {
		case s.seq > got.UpToSeq:
			x.t.Fatalf("%s: %+v is after up_to_seq %d", x.c, s, got.UpToSeq)
		case s.Append != "":
			parts[s.Append] += s.Text
		case s.Metadata.State != "":
			events = append(events, s.Metadata.Event+" "+string(s.Metadata.State))
		default:
			events = append(events, s.Metadata.Event)
		}
	}
	if !slices.Equal(events, m.events) || !maps.Equal(parts, m.parts) {
		x.t.Fatalf("%s: the stream has %q and %q, want %+v", x.c, events, parts, m)
	}
}

func TestRandomOperationsMatchAModel(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	for seed := range uint64(8) {
		s.c = status.ConversationID(fmt.Sprint("seed", seed))
		x := &trial{server: s, random: rand.New(rand.NewPCG(seed, 0))}
		for i := range 4 {
			x.runs = append(x.runs, &modelRun{
				id: fmt.Sprint("r", i), impatient: i%2 == 0,
				parts: map[string]string{}, ids: map[string]bool{}, questions: map[string]status.UserID{},
			})
		}
		for range 150 {
			x.step()
		}
		for _, m := range x.runs {
			x.compare(m)
		}
		testkit.Must(s.t, s.Delete(t.Context(), s.c))
	}
	if n := s.inRuns(); n != 0 {
		t.Errorf("%d messages are left of deleted runs", n)
	}
}
