package runs_test

import (
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/runs"
	"github.com/statuswire/statuswire/internal/store/streams"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func (s *server) delete(run string, want *status.Error) string {
	s.t.Helper()
	reply, refusal := s.DeleteRun(s.t.Context(), s.c, run)
	s.check("delete "+run, refusal, want)
	return string(reply)
}

func (s *server) countStatuses() (n int) {
	testkit.Must(s.t, scan(s.t.Context(), s.client, "STATUS", status.ConversationSubjects(s.c), func(uint64, nats.Header, []byte) bool { n++; return true }))
	return n
}

func TestLateStatusDoesNotBringDeletedTextBack(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	s.do("", nil, `{"op":"start","run":"job","title":"secret"}`)
	s.do("", nil, `{"op":"start","run":"step","parent":"job"}`)
	for _, run := range []string{"step", "job"} {
		s.append(nil, run, "log", "1", "secret")
		s.do("", nil, `{"op":"end","run":%q,"state":"completed"}`, run)
	}
	s.delete("job", nil)
	for _, between := range []func(){func() {}, s.restart, func() { s.Elapse(time.Hour) }} {
		between()
		for _, run := range []string{"job", "step"} {
			s.do("", status.ErrRunDeleted, `{"op":"start","run":%q,"attempt":2,"if_exists":true}`, run)
			s.append(status.ErrRunDeleted, run, "log", "1", "secret")
			s.check("a status", s.publish("tool", `{"run":"`+run+`","text":"secret"}`), status.ErrRunDeleted)
			s.do("", status.ErrRunNotFound, `{"op":"get","run":%q,"parts":false}`, run)
			s.do("", status.ErrRunDeleted, `{"op":"end","run":%q,"state":"failed"}`, run)
			s.do("alice", status.ErrRunNotFound, `{"op":"cancel","run":%q}`, run)
			s.delete(run, status.ErrRunNotFound)
		}
		s.do("", status.ErrRunDeleted, `{"op":"start","run":"step","parent":"job"}`)
		if list, _ := s.try("", `{"op":"list"}`); string(list) != `{"runs":[]}` {
			t.Errorf("the list is %s", list)
		}
	}
	if got := s.do("", nil, `{"op":"start","run":"job"}`); got.Rev != 1 || got.Title != "" || got.Children != nil {
		t.Errorf("the new run is %+v", got)
	}
	s.append(nil, "job", "log", "1", "new")
	s.append(status.ErrRunDeleted, "step", "log", "2", "secret")
	s.restart()
	s.wantText("job", "log", "new")
	s.awaitExpiry("step")
}

func TestDeletedStepStillCounts(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	s.do("", nil, `{"op":"start","run":"job","queued":true}`)
	wantSteps := func(want status.StepCounts) {
		t.Helper()
		if got := s.get("job").Children; got == nil || *got != want {
			t.Fatalf("the steps are %+v, want %+v", got, want)
		}
	}
	for _, step := range []string{"a", "b"} {
		s.do("", nil, `{"op":"start","run":%q,"parent":"job"}`, step)
		s.do("", nil, `{"op":"end","run":%q,"state":"failed"}`, step)
		s.delete(step, nil)
	}
	wantSteps(status.StepCounts{Failed: 2})
	s.restart()
	wantSteps(status.StepCounts{Failed: 2})
	s.do("", nil, `{"op":"start","run":"a","parent":"job"}`)
	s.do("", nil, `{"op":"end","run":"a","state":"completed"}`)
	wantSteps(status.StepCounts{Completed: 1, Failed: 1})
	s.do("", nil, `{"op":"end","run":"job","state":"failed"}`)
	if reply := s.delete("job", nil); reply != `{"id":"job","conversation":"c","deleted_steps":1}` {
		t.Errorf("the reply is %s", reply)
	}
	s.append(status.ErrRunDeleted, "b", "log", "1", "late")
}

func TestStatusThatOutlivedItsDeletionIsDeletedAtStart(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	for _, id := range []string{"deleted", "reused"} {
		s.do("", nil, `{"op":"start","run":%q}`, id)
		s.do("", nil, `{"op":"end","run":%q,"state":"completed"}`, id)
		_, refusal := s.DeleteRun(t.Context(), s.c, id)
		s.check("delete", refusal, nil)
	}
	s.do("", nil, `{"op":"start","run":"reused"}`)
	s.append(nil, "reused", "a", "1", "new text")
	leftover := s.message("engine", `{"run":"deleted","append":"a","id":"1","text":"secret","metadata":{"run_event":"deleted"}}`, "").Msg()
	leftover.Header.Set(status.HeaderRun, status.RunHeaderDelta)
	_, err := s.client.RequestMsg(leftover, testkit.WaitLimit)
	testkit.Must(t, err)
	if got := s.stored("deleted"); len(got) != 2 {
		t.Fatalf("before the restart: %+v", got)
	}

	s.restart()
	testkit.Eventually(t, "only the event remains", func() bool {
		got := s.stored("deleted")
		return len(got) == 1 && got[0].Append == ""
	})
	if got := s.stored("reused"); len(got) != 3 {
		t.Errorf("the run with a reused id has %+v", got)
	}
}
