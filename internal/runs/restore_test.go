//go:build integration

package runs_test

import (
	"testing"

	"github.com/statuswire/statuswire/internal/runs"
	"github.com/statuswire/statuswire/internal/store/streams"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestWorkerCannotCompleteRunDuringRestore(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	b := s.startBackups()
	s.do("", nil, `{"op":"start","run":"r"}`)
	s.append(nil, "r", "a", "1", "Do ")
	testkit.Must(t, s.RollOver())
	file := b.take()
	s.append(nil, "r", "a", "2", "NOT ")
	testkit.Must(t, s.RollOver())
	b.replaced = func() {
		if _, statusErr := s.try("", `{"op":"end","run":"r","state":"completed"}`); statusErr == nil {
			t.Error("the run was completed")
		}
	}
	b.restore(file, false)
	s.wantFailed("r", "Do ", "restore")
}

func TestRestoreDropsTextWithoutRecord(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	b := s.startBackups()
	s.complete("r", "old")
	testkit.Must(t, purge(t.Context(), s.state, "run.c.r.state"))
	b.restore(b.take(), false)
	s.complete("r", "new")
	if got := s.get("r").Parts["a"]; got != "new" {
		t.Errorf("the text is %q", got)
	}
}

func TestRestoreReusesNothingOfLostAttempt(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	b := s.startBackups()
	s.do("", nil, `{"op":"start","run":"r","attempt":"next"}`)
	s.append(nil, "r", "a", "1", "Do ")
	s.do("", nil, `{"op":"end","run":"r","state":"failed"}`)
	file := b.take()
	b.restore(file, true) // a planned move loses nothing
	s.do("", nil, `{"op":"start","run":"r","attempt":"next","resume":true}`)
	s.check("a delta", s.publish("engine", `{"run":"r","attempt":2,"append":"a","text":"NOT "}`), nil)
	lost := s.do("", nil, `{"op":"ask","run":"r","attempt":2,"question":"q","text":"Refund 40?"}`)
	b.restore(file, false)

	s.do("", status.ErrRunEnded, `{"op":"start","run":"r","attempt":"next","resume":true}`)
	s.do("", status.ErrRunEnded, `{"op":"start","run":"r","attempt":3,"resume":true}`)
	next := s.do("", nil, `{"op":"start","run":"r","attempt":"next"}`)
	if next.Attempt <= lost.Attempt || next.Rev <= lost.Rev {
		t.Errorf("%+v follows %+v", next, lost)
	}
	s.do("", status.ErrWrongAttempt, `{"op":"end","run":"r","attempt":2,"state":"completed"}`)
	s.do("", nil, `{"op":"ask","run":"r","attempt":%d,"question":"q","text":"Refund 4000?"}`, next.Attempt)
	s.restart()
	s.do("alice", status.ErrQuestionClosed, `{"op":"answer","run":"r","question":"q","value":"yes","attempt":2}`)
	s.do("alice", status.ErrQuestionClosed, `{"op":"answer","run":"r","question":"q","value":"yes"}`)
	s.do("alice", nil, `{"op":"answer","run":"r","question":"q","value":"no","attempt":%d}`, next.Attempt)
}

func TestTypedResultIsKeptAndSentOnlyToServices(t *testing.T) {
	const typed = `{"python":["Decimal","40"]}`
	s := newServer(t, streams.Retention{}, runs.Options{})
	b := s.startBackups()
	s.do("", nil, `{"op":"start","run":"r"}`)
	s.do("", status.ErrBadRequest, `{"op":"end","run":"r","state":"failed","typed_result":%s}`, typed)
	s.do("", status.ErrBadRequest, `{"op":"end","run":"r","state":"completed","typed_result":"%0140000d"}`, 0)
	s.do("", nil, `{"op":"end","run":"r","state":"completed","result":"40","typed_result":%s}`, typed)
	b.restore(b.take(), false)
	s.restart()
	if run := s.do("", nil, `{"op":"start","run":"r","job":true,"attempt":"next","worker":"w"}`); string(run.TypedResult) != typed {
		t.Errorf("a later delivery gets %s", run.TypedResult)
	}
	if run := s.do("alice", nil, `{"op":"get","run":"r"}`); run.TypedResult != nil || string(run.Result) != `"40"` {
		t.Errorf("a user gets %s and %s", run.Result, run.TypedResult)
	}
}
