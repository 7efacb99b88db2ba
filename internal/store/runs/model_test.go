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

// modelRun is the expected state of a run. The zero value has not started.
type modelRun struct {
	id           string
	shortTimeout bool // times out when the test lets time pass
	state        status.RunState
	cancelled    status.UserID
	parts        map[string]string
	ids          map[string]modelDelta
	rev          uint64
	restored     bool                     // a restore has ended it
	questions    map[string]status.UserID // who answered; empty while open

	// Expected contents of STATUS.
	retained map[string]string
	behind   bool     // retention has removed its last delta
	events   []string // kind of each event, plus the state if it changed
}

type modelDelta struct{ part, text string }

func (m *modelRun) event(kind string, state status.RunState) {
	if !state.Ended() && m.cancelled == "" && slices.Contains(slices.Collect(maps.Values(m.questions)), "") {
		state = status.RunWaiting
	}
	if state != m.state {
		kind += " " + string(state)
	}
	m.state, m.rev, m.events = state, m.rev+1, append(m.events, kind)
}

// openRunError returns the expected error for an operation that needs an open run.
func (m *modelRun) openRunError() *status.Error {
	switch {
	case m.state == "":
		return status.ErrRunNotFound
	case m.state.Ended():
		return status.ErrRunEnded
	}
	return nil
}

// modelTest applies random operations to a server and to the model.
type modelTest struct {
	*server
	random   *rand.Rand
	runs     []*modelRun
	archived bool // ended runs may have forgotten their ids
	backups  *backups
	file     []byte      // the latest backup
	saved    []*modelRun // the runs in it
}

// interrupted sometimes crashes the service while the operation is in progress, and then retries
// it as a client would.
func (x *modelTest) interrupted(op func() *status.Error) *status.Error {
	if x.random.IntN(5) > 0 {
		return op()
	}
	service, crashed := x.Service, make(chan struct{})
	time.AfterFunc(time.Duration(x.random.IntN(600))*time.Microsecond, func() {
		service.Crash()
		close(crashed)
	})
	statusErr := op()
	<-crashed
	x.restart()
	if statusErr != nil && statusErr.Retryable() {
		return op()
	}
	return statusErr
}

func (x *modelTest) request(user status.UserID, want *status.Error, format string, args ...any) {
	x.t.Helper()
	body := fmt.Sprintf(format, args...)
	statusErr := x.interrupted(func() *status.Error {
		_, statusErr := x.try(user, body)
		return statusErr
	})
	x.check(body, statusErr, want)
}

func (x *modelTest) step() {
	m := x.runs[x.random.IntN(len(x.runs))]
	user := status.UserID("user" + strconv.Itoa(x.random.IntN(3)))
	q := "q" + strconv.Itoa(x.random.IntN(3))
	winner, asked := m.questions[q]
	want := m.openRunError()
	switch n := x.random.IntN(108); {
	case n < 12:
		x.request("", nil, `{"op":"start","run":%q,"timeout":%q}`, m.id, map[bool]string{true: "30m", false: "168h"}[m.shortTimeout])
		if m.state == "" {
			m.event("started", status.RunRunning)
		}
	case n < 58:
		x.appendTo(m)
	case n < 62:
		switch m.cancelled {
		case user:
			want = nil
		case "":
			want = x.permitted(user, want)
		}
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
		case winner == user:
			want = nil
		case winner != "" || m.state.Ended() || m.cancelled != "":
			want = status.ErrQuestionClosed
		default:
			want = x.permitted(user, nil)
		}
		x.request(user, want, `{"op":"answer","run":%q,"question":%q,"value":%q}`, m.id, q, user)
		if want == nil && winner == "" {
			m.questions[q] = user
			m.event("answered", status.RunRunning)
		}
	case n < 88:
		state := []status.RunState{status.RunCompleted, status.RunFailed, status.RunCancelled}[x.random.IntN(3)]
		if state == m.state && !m.restored {
			want = nil
		}
		x.request("", want, `{"op":"end","run":%q,"state":%q}`, m.id, state)
		if m.openRunError() == nil {
			m.event("ended", state)
		}
	case n < 90:
		x.elapse()
	case n < 94:
		x.restart()
	case n < 97:
		x.outage()
	case n < 98:
		x.backUpOrRestore()
	case n < 102:
		if _, removed := x.removed.LoadOrStore(user, true); removed {
			x.removed.Delete(user)
		}
	default:
		x.compare(m)
	}
}

// permitted returns the expected error for a user's write: want if it is set, and otherwise the
// result of the access check.
func (x *modelTest) permitted(user status.UserID, want *status.Error) *status.Error {
	if _, removed := x.removed.Load(user); removed && want == nil {
		return status.ErrNotTheirs
	}
	return want
}

func (x *modelTest) appendTo(m *modelRun) {
	d := modelDelta{"p" + strconv.Itoa(x.random.IntN(2)), []string{" ", "\n", "é😀", `"<\`, "word"}[x.random.IntN(5)]}
	id := strconv.Itoa(x.random.IntN(20))
	earlier, used := m.ids[id]
	if used && x.random.IntN(3) > 0 {
		d = earlier
	}
	if m.state == "" {
		id = m.id + id // not part of a run, so the ID must be unique by itself
	}
	publish := func() *status.Error { return x.publish("engine", delta(m.id, d.part, id, d.text)) }
	var statusErr *status.Error
	if m.behind { // a crash now would fail the run, as in TestRunWithTextGapFails
		statusErr = publish()
	} else {
		statusErr = x.interrupted(publish)
	}
	switch {
	case m.state.Ended() && d != earlier:
		x.check("a delta after the end", statusErr, status.ErrRunEnded)
	case m.state.Ended() && x.archived && statusErr != nil:
		x.check("a late retry", statusErr, status.ErrRunEnded)
	case used && d != earlier:
		x.check("a reused id", statusErr, status.ErrRunIDReused)
	default:
		x.check("a delta", statusErr, nil)
	}
	if m.openRunError() == nil && !used {
		m.ids[id], m.behind = d, false
		m.parts[d.part] += d.text
		m.retained[d.part] += d.text
	}
}

// outage simulates an outage longer than the retention of statuses.
func (x *modelTest) outage() {
	x.Crash()
	x.dropHistory()
	x.restart()
	for _, m := range x.runs {
		m.events, m.retained, m.behind = nil, map[string]string{}, true
	}
}

// backUpOrRestore takes a backup, or restores the one that it took before.
func (x *modelTest) backUpOrRestore() {
	if x.file != nil {
		x.backups.restore(x.file, false)
		for i, m := range x.saved {
			if m.openRunError() != nil {
				continue
			}
			m.event("ended", status.RunFailed)
			if m.rev, m.restored = x.get(m.id).Rev, true; m.rev <= x.runs[i].rev {
				x.t.Fatalf("%s: the rev of %s went from %d to %d", x.c, m.id, x.runs[i].rev, m.rev)
			}
		}
		x.runs, x.file = x.saved, nil
		return
	}
	x.file, x.saved = x.backups.take(), nil
	for _, m := range x.runs {
		saved := *m
		saved.parts, saved.retained, saved.ids = maps.Clone(m.parts), maps.Clone(m.retained), maps.Clone(m.ids)
		saved.questions, saved.events = maps.Clone(m.questions), slices.Clone(m.events)
		x.saved = append(x.saved, &saved)
	}
	if x.random.IntN(2) == 0 { // as in a planned migration
		x.backups.restore(x.file, true)
	}
}

func (x *modelTest) elapse() {
	x.Elapse(time.Hour)
	x.archived = true
	for _, m := range x.runs {
		if m.shortTimeout && m.state == status.RunRunning {
			testkit.Eventually(x.t, m.id+" ends", func() bool {
				if x.do("", nil, `{"op":"get","run":%q,"wait":"3s","rev":%d}`, m.id, m.rev).State.Ended() {
					return true
				}
				x.Elapse(time.Hour) // a stall of the test has restarted the timeout
				return false
			})
			m.event("ended", status.RunTimedOut)
		}
	}
}

func (x *modelTest) compare(m *modelRun) {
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
	if got.State != m.state || got.CancelledBy != m.cancelled || !maps.Equal(got.Parts, m.parts) || !maps.Equal(winners, m.questions) || got.Rev != m.rev {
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
	if !slices.Equal(events, m.events) || !maps.Equal(parts, m.retained) {
		x.t.Fatalf("%s: the stream has %q and %q, want %+v", x.c, events, parts, m)
	}
}

func TestRandomOperationsMatchModel(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	backups := s.startBackups()
	for seed := range uint64(8) {
		s.c = status.ConversationID(fmt.Sprint("seed", seed))
		x := &modelTest{server: s, backups: backups, random: rand.New(rand.NewPCG(seed, 0))}
		for i := range 4 {
			x.runs = append(x.runs, &modelRun{
				id: fmt.Sprint("r", i), shortTimeout: i%2 == 0,
				parts: map[string]string{}, retained: map[string]string{}, ids: map[string]modelDelta{}, questions: map[string]status.UserID{},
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
	if n := s.countRunsMessages(); n != 0 {
		t.Errorf("%d messages are left of deleted runs", n)
	}
}
