package runs_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"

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
	fromBackup   bool                     // its attempt is from a backup, which may lack later ones
	lostAttempts bool                     // it has restarted since
	leftWaiting  bool                     // it was waiting when it was cancelled
	questions    map[string]status.UserID // who answered; empty while open
	closed       map[string]bool          // questions that an earlier attempt left open at its end
	attempt      int                      // 0 until it has started
	label        string

	// Expected contents of STATUS.
	retained map[string]string
	behind   bool     // retention has removed its last delta
	events   []string // kind of each event, plus the state if it changed
}

// forget resets a run that was deleted. STATUS keeps its events.
func (m *modelRun) forget() {
	*m = modelRun{
		id: m.id, shortTimeout: m.shortTimeout, label: m.label, events: m.events, closed: map[string]bool{},
		parts: map[string]string{}, retained: map[string]string{}, ids: map[string]modelDelta{}, questions: map[string]status.UserID{},
	}
}

type modelDelta struct {
	part, text string
	replace    bool
}

func (d modelDelta) applyTo(parts map[string]string) {
	if d.replace {
		parts[d.part] = ""
	}
	parts[d.part] += d.text
}

func (m *modelRun) event(kind string, state status.RunState) {
	for id, winner := range m.questions {
		if winner == "" && state.Ended() {
			m.closed[id] = true
		} else if winner == "" && m.cancelled == "" && !m.closed[id] {
			state = status.RunWaiting
		}
	}
	if state != m.state || kind == "restarted" {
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
	deleted  int  // how many ids were replaced
	backups  *backups
	file     []byte      // the latest backup
	saved    []*modelRun // the runs in it
	webhooks *webhooks
	reply    status.Run // of this step, if it was a successful request
}

func (x *modelTest) request(user status.UserID, want *status.Error, format string, args ...any) {
	x.t.Helper()
	body := fmt.Sprintf(format, args...)
	statusErr := x.interrupted(func() *status.Error {
		data, statusErr := x.try(user, body)
		if statusErr == nil {
			testkit.Must(x.t, json.Unmarshal(data, &x.reply))
		}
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
	x.reply = status.Run{}
	switch n := x.random.IntN(132); {
	case n >= 131:
		x.deleteConversation()
	case n >= 130:
		x.expire()
	case n >= 128:
		x.backUpOrRestore()
	case n >= 120:
		x.writeAsOldWorker(m)
	case n >= 108:
		x.start(m, m.attempt+1)
	case n < 12:
		x.start(m, max(m.attempt, 1))
	case n < 58:
		x.appendTo(m)
	case n < 62:
		x.cancel(m, user)
	case n < 70:
		if asked {
			want = nil
		}
		x.request("", want, `{"op":"ask","run":%q,"attempt":%d,"question":%q,"text":"Go?"}`, m.id, max(m.attempt, 1), q)
		if want == nil && (!asked || m.closed[q] && !m.state.Ended() && m.cancelled == "") {
			m.questions[q], m.closed[q] = "", false
			m.event("asked", status.RunRunning)
		}
	case n < 84:
		switch {
		case m.state == "":
		case !asked:
			want = status.ErrQuestionNotFound
		case winner == user:
			want = nil
		case winner != "" || m.closed[q] || m.cancelled != "":
			want = status.ErrQuestionClosed
		default:
			want = x.permitted(user, nil)
		}
		seen := ""
		if m.lostAttempts { // they may have used the question's id
			seen = fmt.Sprintf(`,"attempt":%d`, m.attempt)
		}
		x.request(user, want, `{"op":"answer","run":%q,"question":%q,"value":%q%s}`, m.id, q, user, seen)
		if want == nil && winner == "" {
			m.questions[q] = user
			m.event("answered", status.RunRunning)
		}
	case n < 88:
		state := []status.RunState{status.RunCompleted, status.RunFailed, status.RunCancelled}[x.random.IntN(3)]
		if x.random.IntN(2) == 0 {
			state = status.RunFailed // leaves more to restart
		}
		if state == m.state && !m.restored {
			want = nil
		}
		x.request("", want, `{"op":"end","run":%q,"attempt":%d,"state":%q}`, m.id, max(m.attempt, 1), state)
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
	if r := x.reply; r.ID != "" && (r.State != m.state || r.Rev != m.rev || int(r.Attempt) != m.attempt) {
		x.t.Fatalf("%s: the reply is %+v, want %+v", x.c, r, m)
	}
}

func (x *modelTest) cancel(m *modelRun, user status.UserID) {
	want := m.openRunError()
	switch betweenAttempts := m.state == status.RunFailed || m.state == status.RunTimedOut; {
	case m.cancelled == user:
		want = nil
	case m.cancelled == "" && (want == nil || betweenAttempts):
		want = x.permitted(user, nil)
	}
	x.request(user, want, `{"op":"cancel","run":%q}`, m.id)
	if want != nil || m.cancelled != "" {
		return
	}
	switch m.cancelled = user; {
	case !m.state.Ended():
		m.leftWaiting = m.state == status.RunWaiting
		m.event("cancel_requested", status.RunRunning)
	case m.fromBackup || m.lostAttempts:
		m.event("cancel_requested", m.state)
	default:
		m.event("ended", status.RunCancelled)
	}
}

// start starts the run, repeats its start, or restarts it.
func (x *modelTest) start(m *modelRun, attempt int) {
	resume := x.random.IntN(2) == 0
	skips := m.state == status.RunCompleted || m.state == status.RunCancelled || m.cancelled != ""
	begins := attempt > m.attempt && !skips
	var want *status.Error
	switch {
	case !begins && !skips && m.state.Ended():
		want = status.ErrRunEnded
	case !begins:
	case resume && m.fromBackup:
		want = status.ErrRunEnded
	case m.label != "" && slices.ContainsFunc(x.runs, func(other *modelRun) bool {
		return other != m && other.label == m.label && other.openRunError() == nil
	}):
		want = status.ErrRunExclusive
	}
	timeout := map[bool]string{true: "30m", false: "7d"}[m.shortTimeout]
	x.request("", want, `{"op":"start","run":%q,"timeout":%q,"attempt":%d,"worker":"w%[3]d","resume":%t,"exclusive":%q,"replace":true}`,
		m.id, timeout, attempt, resume, m.label)
	if !begins || want != nil {
		return
	}
	if resumed := x.reply.Resumed; (resumed != nil) != resume || resume && *resumed != (m.state != "") {
		x.t.Fatalf("%s: resume %t of %+v returned %+v", x.c, resume, m, x.reply)
	}
	if m.fromBackup && !m.restored { // viewers may have seen later revs
		m.rev += 1<<20 - 2
	}
	kind := "restarted"
	if m.state == "" {
		kind = "started"
	} else {
		m.rev++
		if !resume {
			m.parts, m.retained, m.questions, m.closed = map[string]string{}, map[string]string{}, map[string]status.UserID{}, map[string]bool{}
		}
	}
	m.lostAttempts = m.lostAttempts || m.fromBackup
	m.attempt, m.restored, m.fromBackup, m.ids = attempt, false, false, map[string]modelDelta{}
	m.event(kind, status.RunRunning)
}

// writeAsOldWorker sends what a worker of an earlier attempt might. None of it has an effect.
func (x *modelTest) writeAsOldWorker(m *modelRun) {
	if m.attempt < 2 {
		return
	}
	fields := fmt.Sprintf(`"run":%q`, m.id)
	if old := x.random.IntN(m.attempt); old > 0 {
		fields += fmt.Sprintf(`,"attempt":%d`, old)
	}
	if n := x.random.IntN(6); n < 3 {
		x.request("", status.ErrWrongAttempt, `{%s,%s}`, fields, []string{`"op":"heartbeat"`, `"op":"end","state":"completed"`, `"op":"ask","question":"q0","text":"Go?"`}[n])
	} else if statusErr := x.publish("engine", `{`+fields+`,"append":"p0","text":"old"}`); !m.state.Ended() || statusErr == nil || !statusErr.Is(status.ErrRunEnded) {
		x.check("an old worker's delta", statusErr, status.ErrWrongAttempt)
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
	d := modelDelta{"p" + strconv.Itoa(x.random.IntN(2)), []string{" ", "\n", "é😀", `"<\`, "word"}[x.random.IntN(5)], x.random.IntN(5) == 0}
	if d.replace && m.state != "" && x.random.IntN(3) == 0 {
		d.text = ""
	}
	id := strconv.Itoa(x.random.IntN(20))
	earlier, used := m.ids[id]
	if used && x.random.IntN(3) > 0 {
		d = earlier
	}
	if m.state == "" {
		id = m.id + id // not part of a run, so the ID must be unique by itself
	}
	publish := func() *status.Error {
		return x.publish("engine", fmt.Sprintf(`{"attempt":%d,"replace":%t,`, max(m.attempt, 1), d.replace)+delta(m.id, d.part, id, d.text)[1:])
	}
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
		d.applyTo(m.parts)
		d.applyTo(m.retained)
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
		winners[id] = ""
		if q.Answer != nil && string(q.Answer.Value) == strconv.Quote(string(q.Answer.User)) {
			winners[id] = q.Answer.User
		}
	}
	if got.State != m.state || got.CancelledBy != m.cancelled || !maps.Equal(got.Parts, m.parts) || !maps.Equal(winners, m.questions) || got.Rev != m.rev || int(got.Attempt) != m.attempt {
		x.t.Fatalf("%s:\n got %+v\nwant %+v", x.c, got, m)
	}
	var events []string
	parts := map[string]string{}
	for _, s := range x.stored(m.id) {
		if s.Metadata.Event == "started" || s.Metadata.Event == "restarted" && !s.Metadata.Resume {
			clear(parts)
		}
		switch {
		case s.seq > got.UpToSeq:
			x.t.Fatalf("%s: %+v is after up_to_seq %d", x.c, s, got.UpToSeq)
		case s.Append != "":
			modelDelta{s.Append, s.Text, s.Replace}.applyTo(parts)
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
