package runs_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/runs"
	"github.com/statuswire/statuswire/internal/store/streams"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestEventIsPublishedOnceAfterCrashBetweenWrites(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	s.do("", nil, `{"op":"start","run":"r"}`)
	s.do("", nil, `{"op":"ask","run":"r","question":"q","text":"Go?"}`)
	var audited []status.UserID
	crash := func(audit.Event) { s.Crash() } // called after the record is stored
	record := func(e audit.Event) { audited = append(audited, e.User) }
	s.audited.Store(&crash)
	s.do("alice", nil, `{"op":"answer","run":"r","question":"q","value":1}`)
	if n := len(s.stored("r")); n != 2 {
		t.Fatalf("%d events before the restart", n)
	}
	s.audited.Store(&record)
	s.restart()
	s.restart()
	s.do("bob", status.ErrQuestionClosed, `{"op":"answer","run":"r","question":"q","value":2}`)
	if all := s.stored("r"); len(all) != 3 || all[2].Metadata.State != status.RunRunning || !slices.Equal(audited, []status.UserID{"alice"}) {
		t.Errorf("events %+v, audited %v", all, audited)
	}
}

func TestRequestWaitsForReload(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	s.do("", nil, `{"op":"start","run":"r"}`)
	s.append(nil, "r", "a", "1", "kept")
	s.Reload()
	if text := s.get("r").Parts["a"]; text != "kept" {
		t.Errorf("the run has %q", text)
	}
}

func TestRetryAppendsDeltaStoredLateByDeposedOwner(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	s.do("", nil, `{"op":"start","run":"r"}`)
	_, err := s.client.RequestMsg(&nats.Msg{Subject: "ingest.c.engine", Data: []byte(delta("r", "a", "1", "late")), Header: nats.Header{
		status.HeaderRun: {status.RunHeaderDelta}, status.HeaderMsgID: {s.ScopedID("c", "r", "1")},
	}}, testkit.WaitLimit)
	testkit.Must(s.t, err)
	s.append(nil, "r", "b", "2", "other")
	for range 2 {
		s.append(nil, "r", "a", "1", "late")
		s.restart()
	}
	if got := s.get("r").Parts; got["a"] != "late" || got["b"] != "other" {
		t.Errorf("parts %q", got)
	}
}

// The largest record and the largest page together exceed the max_payload of NATS.
func TestLargeRecordAndTextAreSentInSeparatePages(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	s.do("", nil, `{"op":"start","run":"r"}`)
	text := strings.Repeat("\x01", 10_000)
	s.append(nil, "r", "a", "1", text)
	for i := range 4 {
		s.do("", nil, `{"op":"ask","run":"r","question":"q%d","text":"%s","metadata":{"a":%q}}`, i, strings.Repeat(`\u0001`, 4096), strings.Repeat("x", 16_000))
	}
	first, whole := s.do("", nil, `{"op":"get","run":"r"}`), s.get("r")
	if len(first.Parts) != 0 || len(whole.Questions) != 4 || whole.Parts["a"] != text {
		t.Errorf("%d bytes of text in the first reply, %d in all", len(first.Parts["a"]), len(whole.Parts["a"]))
	}
}

func TestRunFieldValidationAndProgressStatuses(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	s.do("", nil, `{"op":"start","run":"r"}`)
	s.do("", nil, `{"op":"start","run":"over"}`)
	s.do("", nil, `{"op":"end","run":"over","state":"failed"}`)
	for fields, want := range map[string]*status.Error{
		`"run":"none","append":7,"metadata":{"state":"completed"}`: nil,
		`"run":7,"append":"a"`:                           nil,
		`"run":{"id":"r"},"append":"a"`:                  nil,
		`"run":"not an id","append":"a"`:                 nil,
		`"run":null,"append":"a"`:                        nil,
		`"Run":"r","append":"a"`:                         nil,
		`"run":"r","append":null,"metadata":{"step":1}`:  nil,
		`"run":"r","append":7.5`:                         status.ErrBadRequest,
		`"run":"r","metadata":{"state":"completed"}`:     status.ErrRunReserved,
		`"RUN":"r","Metadata":{"State":"completed"}`:     status.ErrRunReserved,
		`"run":"r","run":"x","metadata":{"run_event":1}`: status.ErrRunReserved,
		`"run":"over"`:                                   status.ErrRunEnded,
		`"run":"over","metadata":{"state":"completed"}`:  status.ErrRunEnded,
	} {
		s.check(fields, s.publish("workflow", `{"text":"x",`+fields+`}`), want)
	}
	countText := func() int { return s.count("run.*.*.text") + s.count("run.*.*.journal") }
	before := countText()
	for i := range 5 {
		s.check("progress", s.publish("progress", fmt.Sprintf(`{"text":"step %d","id":"%[1]d","run":"r"}`, i)), nil)
		s.get("r")
	}
	s.restart()
	if got := s.get("r"); len(got.Parts) != 0 || !strings.Contains(string(got.Progress), "step 4") || countText() != before {
		t.Errorf("parts %q, progress %s, %d more messages in RUNS", got.Parts, got.Progress, countText()-before)
	}
	s.check("large progress", s.publish("progress", `{"text":"step 5","run":"r","metadata":{"step":5,"log":"`+strings.Repeat("x", 2000)+`"}}`), nil)
	live := string(s.get("r").Progress)
	s.restart()
	if restored := string(s.get("r").Progress); !strings.Contains(live, `{"step":5}`) || restored != live {
		t.Errorf("progress is %s, and %s after a restart", live, restored)
	}
}

func TestLimits(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{Open: 1, Parts: 2, Questions: 1, TextBytes: 10})
	s.do("", nil, `{"op":"start","run":"r","cancelable":false,"controllers":["alice"]}`)
	// Every character grows when it is encoded, so STATUS would reject the event.
	s.do("", status.ErrTooLarge, `{"op":"ask","run":"r","question":"q","text":"%s","options":["%s"]}`, strings.Repeat(`\u0001`, 4096), strings.Repeat("\u2028", 5000))
	s.do("", nil, `{"op":"ask","run":"r","question":"q","text":"Go?"}`)
	s.append(nil, "r", "a", "1", "12345")
	s.append(nil, "r", "b", "2", "1234")
	for range 2 {
		s.do("", status.ErrRunLimit, `{"op":"start","run":"second"}`)
		s.do("", status.ErrRunLimit, `{"op":"ask","run":"r","question":"q2","text":"Go?"}`)
		s.append(status.ErrRunLimit, "r", "c", "3", "1")
		s.append(status.ErrRunLimit, "r", "a", "3", "é")
		s.do("alice", status.ErrRunNotCancelable, `{"op":"cancel","run":"r"}`)
		s.do("bob", status.ErrNotTheirs, `{"op":"answer","run":"r","question":"q","value":1}`)
		s.restart()
	}
	s.append(nil, "r", "a", "3", "6")
	s.do("", nil, `{"op":"end","run":"r","state":"completed"}`)
	s.do("", nil, `{"op":"start","run":"second"}`)
}

func TestWrongFieldTypeErrorNamesExpectedType(t *testing.T) {
	_, statusErr := runs.New(runs.Deps{}, runs.Options{}).Do(t.Context(), "c", runs.Sender{Role: runs.RoleService}, []byte(`{"op":"start","run":"r","timeout":30}`))
	if want := `timeout has the wrong type: use a duration such as "30s"`; statusErr == nil || statusErr.Description != want {
		t.Errorf("got %v, want %s", statusErr, want)
	}
}

func TestEndWithEquivalentJSONIsIdempotent(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	const end = `{"op":"end","run":"r","state":"completed","result":%s}`
	s.do("", nil, `{"op":"start","run":"r"}`)
	s.do("", nil, end, `{"a":9007199254740992,"b":"é"}`)
	s.do("", nil, end, `{"b":"\u00e9", "a":9007199254740992}`)
	s.do("", status.ErrRunEnded, end, `{"a":9007199254740993,"b":"é"}`)
	s.do("", status.ErrRunEnded, end, `null`)
}

func TestRunDoesNotTimeOutDuringDisruption(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	s.disrupted.Store(true)
	s.do("", nil, `{"op":"start","run":"r","timeout":"1h"}`)
	s.do("", nil, `{"op":"start","run":"asking","timeout":"1h"}`)
	s.do("", nil, `{"op":"ask","run":"asking","question":"q","text":"Go?"}`)
	s.Elapse(2 * time.Hour)
	if got := s.do("", nil, `{"op":"get","run":"r","wait":"300ms"}`); got.State != status.RunRunning {
		t.Fatalf("the run is %s", got.State)
	}
	s.disrupted.Store(false)
	testkit.Eventually(s.t, "the run times out", func() bool {
		s.Elapse(time.Hour)
		return s.get("r").State == status.RunTimedOut
	})
	s.do("", nil, `{"op":"ask","run":"asking","question":"brief","text":"Go?","timeout":"100ms"}`)
	testkit.Eventually(s.t, "the question expires", func() bool { return s.get("asking").Questions["brief"].State == status.QuestionExpired })
	if got := s.get("asking"); got.State != status.RunWaiting {
		t.Errorf("with an open question, the run is %s", got.State)
	}
}

func (s *server) list(fields string) (ids []string) {
	s.t.Helper()
	for cursor := ""; ; {
		data, statusErr := s.try("alice", `{"op":"list","limit":2,"cursor":"`+cursor+`"`+fields+`}`)
		s.check("list", statusErr, nil)
		var page struct {
			Runs []status.Run
			Next string
		}
		testkit.Must(s.t, json.Unmarshal(data, &page))
		for _, run := range page.Runs {
			ids = append(ids, run.ID)
		}
		if cursor = page.Next; cursor == "" {
			return ids
		}
	}
}

func (s *server) complete(id, text string) {
	s.do("", nil, `{"op":"start","run":%q,"timeout":"168h"}`, id)
	s.append(nil, id, "a", "1", text)
	s.do("", nil, `{"op":"end","run":%q,"state":"completed","result":1}`, id)
}

// awaitArchived lets time pass until only some runs are in memory. A run stays there while it is written.
func (s *server) awaitArchived(left int) {
	s.t.Helper()
	testkit.Eventually(s.t, "the ended runs are archived", func() bool {
		s.Elapse(5 * time.Minute)
		return s.InMemory() == left
	})
}

func TestArchivedRunsStayReadable(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	s.complete("a", "text")
	s.do("", nil, `{"op":"start","run":"open","timeout":"168h"}`)
	s.complete("b", "text")
	s.complete("c", "text")
	s.awaitArchived(1)
	if got := s.get("a"); got.Parts["a"] != "text" || string(got.Result) != "1" {
		t.Errorf("got %+v", got)
	}
	s.do("", nil, `{"op":"end","run":"a","state":"completed","result":1}`)
	s.do("", status.ErrRunEnded, `{"op":"end","run":"a","state":"completed","result":2}`)
	s.append(status.ErrRunEnded, "a", "a", "2", "more")
	if got := s.do("", nil, `{"op":"start","run":"a"}`); got.State != status.RunCompleted {
		t.Errorf("started again, the run is %s", got.State)
	}
	if all, ended := s.list(""), s.list(`,"state":"completed,failed"`); !slices.Equal(all, []string{"c", "b", "open", "a"}) || !slices.Equal(ended, []string{"c", "b", "a"}) {
		t.Errorf("all %v, ended %v", all, ended)
	}
}

func TestAccessIsRecheckedAfterRequestWaits(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	s.do("", nil, `{"op":"start","run":"r"}`)
	s.do("", nil, `{"op":"ask","run":"r","question":"q","text":"Go?"}`)
	resume, result := s.HoldWrites("c", "r"), make(chan *status.Error)
	go func() {
		_, statusErr := s.try("bob", `{"op":"answer","run":"r","question":"q","value":true}`)
		result <- statusErr
	}()
	s.removed.Store(status.UserID("bob"), true)
	resume()
	s.check("the answer", <-result, status.ErrNotTheirs)

	s.removed.Store(status.UserID(""), true)
	s.do("", status.ErrNotTheirs, `{"op":"start","run":"denied"}`)
	s.do("", status.ErrNotTheirs, `{"op":"end","run":"r","state":"failed"}`)
	s.append(nil, "r", "a", "1", "another key still writes")
	if got := s.get("r"); got.State != status.RunWaiting || s.Stats().Open != 1 {
		t.Errorf("the run is %s, and %d are open", got.State, s.Stats().Open)
	}
}

func TestTimeoutRequiresLaterContactWithAllNodes(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	s.contact.Store(time.Now())
	s.do("", nil, `{"op":"start","run":"r","timeout":"100ms"}`)
	if got := s.do("", nil, `{"op":"get","run":"r","wait":"500ms"}`); got.State != status.RunRunning {
		t.Fatalf("the run is %s", got.State)
	}
	testkit.Eventually(t, "the run times out", func() bool {
		s.contact.Store(time.Now())
		return s.get("r").State == status.RunTimedOut
	})
}
