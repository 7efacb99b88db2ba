package runs_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/runs"
	"github.com/statuswire/statuswire/internal/store/streams"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func (s *server) leaveWaiting(id, text string) {
	s.do("", nil, `{"op":"start","run":%q}`, id)
	s.append(nil, id, "a", "1", text)
	s.do("", nil, `{"op":"ask","run":%q,"question":"q","text":"Go?"}`, id)
}

// requestsDuring counts the requests that the service sends to RUNS, and its reads of STATUS.
func (s *server) requestsDuring(f func()) uint64 {
	before := s.state.Stats().OutMsgs + s.client.Stats().OutMsgs
	f()
	return s.state.Stats().OutMsgs + s.client.Stats().OutMsgs - before
}

func TestFirstUseAfterRestartSeesEarlierText(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{TextBytes: 10})
	s.complete("ended", "text")
	for _, id := range []string{"retry", "limit", "answer", "resume", "unsaved", "later"} {
		s.leaveWaiting(id, "Do ")
	}
	s.append(nil, "later", "a", "2", "it")
	testkit.Must(t, s.RollOver())
	before := s.Stats().Bytes
	s.restart()
	if s.Stats().Bytes != before {
		t.Errorf("%d bytes are counted, and were %d", s.Stats().Bytes, before)
	}
	s.Crash()
	s.storeDirectly(`{"category":"engine","run":"unsaved","append":"a","text":"it"}`, nats.Header{status.HeaderRun: {status.RunHeaderDelta}})
	s.restart()
	s.dropHistory()

	s.append(nil, "ended", "a", "1", "text")
	s.append(status.ErrRunEnded, "ended", "a", "2", "more")
	s.append(status.ErrRunIDReused, "retry", "a", "1", "other")
	s.append(status.ErrRunLimit, "limit", "a", "2", "12345678")
	s.do("alice", nil, `{"op":"answer","run":"answer","question":"q","value":1}`)
	s.do("", nil, `{"op":"start","run":"resume","attempt":2,"resume":true}`)
	s.check("a delta", s.publish("engine", `{"run":"resume","attempt":2,"append":"a","text":"it"}`), nil)
	for _, id := range []string{"retry", "limit", "answer"} {
		s.append(nil, id, "a", "2", "it")
	}
	s.restart()
	for _, id := range []string{"retry", "limit", "answer", "resume", "unsaved", "later"} {
		if got := s.get(id); got.Parts["a"] != "Do it" || got.State.Ended() {
			t.Errorf("run %s is %s with %q", id, got.State, got.Parts["a"])
		}
	}
}

func TestUnloadedRunHasPreviewAndExpires(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	s.leaveWaiting("r", "The plan is ready")
	testkit.Must(t, s.RollOver()) // recovery loads the runs that are in the journal
	s.restart()
	all, err := s.Summaries(t.Context(), []status.ConversationID{s.c}, true)
	if err != nil || all[0].Preview != "The plan is ready" {
		t.Errorf("got %+v, %v", all, err)
	}
	s.do("", nil, `{"op":"ask","run":"r","question":"brief","text":"Go?","timeout":"300ms"}`)
	s.restart()
	testkit.Eventually(t, "the question expires", func() bool {
		s.Elapse(time.Minute)
		return s.do("", nil, `{"op":"get","run":"r","parts":false}`).Questions["brief"].State == status.QuestionExpired
	})
	if got := s.get("r").Parts["a"]; got != "The plan is ready" {
		t.Errorf("the text is %q", got)
	}
}

func TestDamageFoundOnFirstUseFailsRun(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	ids := []string{"delta", "get", "end"}
	for _, id := range ids {
		s.leaveWaiting(id, "Do NOT ")
	}
	testkit.Must(t, s.RollOver()) // recovery loads the runs that are in the journal
	s.restart()
	testkit.Must(t, purge(t.Context(), s.state, "run.c.*.text"))
	s.append(status.ErrRunEnded, "delta", "a", "2", "delete")
	if got := s.get("get"); got.State != status.RunFailed {
		t.Errorf("the run is %s", got.State)
	}
	for _, id := range ids {
		s.wantFailed(id, "", "missing")
	}
}

func TestUnreadableTextDoesNotPreventANewAttempt(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	s.do("", nil, `{"op":"start","run":"r"}`)
	s.append(nil, "r", "a", "1", "old")
	s.do("", nil, `{"op":"end","run":"r","state":"failed"}`)
	_, err := s.state.Request("run.c.r.text", []byte("damage"), testkit.WaitLimit)
	testkit.Must(t, err)
	s.do("", nil, `{"op":"start","run":"r","attempt":2}`)
	got := s.do("", nil, `{"op":"get","run":"r","tail":true}`)
	if got.State != status.RunRunning || len(got.Parts) > 0 || len(got.PartCategories["a"]) != 1 {
		t.Errorf("the run is %s, with the parts %v and the categories %v", got.State, got.Parts, got.PartCategories)
	}
}

func TestTailKeepsTheOrderOfParts(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	s.do("", nil, `{"op":"start","run":"r"}`)
	for i, part := range []string{"thought", "answer", "thought", "sources"} {
		s.append(nil, "r", part, fmt.Sprint(i), "x")
	}
	s.do("", nil, `{"op":"end","run":"r","state":"completed"}`)
	s.restart()
	if got := fmt.Sprint(s.do("", nil, `{"op":"get","run":"r","tail":true}`).PartOrder); got != "[thought answer sources]" {
		t.Errorf("the order is %s", got)
	}
}

func TestReadersOfGrowingRunSharePages(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	s.do("", nil, `{"op":"start","run":"r"}`)
	want, id := "", 0
	grow := func(text string) {
		id, want = id+1, want+text
		s.append(nil, "r", "a", fmt.Sprint(id), text)
	}
	read := func() {
		if got := s.get("r").Parts["a"]; got != want {
			t.Fatalf("%d bytes, want %d", len(got), len(want))
		}
	}
	for i := range 100 {
		grow(strings.Repeat(fmt.Sprint(i%10), 10_000))
	}
	first := s.requestsDuring(read)
	testkit.Eventually(t, "a later reader needs fewer requests", func() bool {
		grow("more")
		return s.requestsDuring(read) < first/2
	})
}
