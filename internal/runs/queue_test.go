package runs_test

import (
	"testing"

	"github.com/statuswire/statuswire/internal/runs"
	"github.com/statuswire/statuswire/internal/store/streams"
	"github.com/statuswire/statuswire/status"
)

func TestQueuedRunsHaveTheirOwnLimit(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{Open: 1, Queued: 2})
	const queue, start = `{"op":"start","run":%q,"queued":true}`, `{"op":"start","run":%q}`
	s.do("", nil, queue, "a")
	s.do("", nil, queue, "b")
	s.do("", nil, start, "chat")
	for range 2 {
		s.do("", status.ErrRunLimit, queue, "c")
		s.do("", status.ErrRunLimit, start, "c")
		s.do("", nil, queue, "b")
		s.restart()
	}
	s.do("", nil, start, "a")
	s.do("", status.ErrRunLimit, queue, "c") // taking runs must not allow any number of them
	s.do("", nil, `{"op":"end","run":"chat","state":"completed"}`)
	s.do("", status.ErrRunLimit, start, "c") // a worker holds a
	s.do("", nil, queue, "c")
}

func TestAdmittedRunKeepsItsPlace(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{Open: 1, Queued: 1})
	for _, run := range []string{"job", "plain"} {
		s.do("", nil, `{"op":"start","run":%q,"queued":%t}`, run, run == "job")
		s.do("", nil, `{"op":"start","run":%q,"attempt":1}`, run)
		s.do("", nil, `{"op":"end","run":%q,"attempt":1,"state":"failed"}`, run)
	}
	s.do("", nil, `{"op":"start","run":"holder"}`)
	s.do("", nil, `{"op":"start","run":"next","queued":true}`)
	for _, run := range []string{"job", "plain"} {
		s.do("", nil, `{"op":"start","run":%q,"attempt":2}`, run)
		s.do("", nil, `{"op":"release","run":%q,"attempt":2}`, run)
		if got := s.do("", nil, `{"op":"start","run":%q,"attempt":"next"}`, run); got.Attempt != 3 || got.Queued {
			t.Errorf("%s is %+v", run, got)
		}
	}
	s.do("", nil, `{"op":"start","run":"next"}`)
}

func TestQueueLimitIsAtLeastTheLimitOnOpenRuns(t *testing.T) {
	t.Parallel()
	for opts, want := range map[runs.Options]int{{}: 10_000, {Open: 5}: 10_000, {Open: 50_000}: 50_000, {Open: 50_000, Queued: 7}: 7} {
		if got := runs.New(runs.Deps{}, opts).QueueLimit(); got != want {
			t.Errorf("%+v: the limit is %d, want %d", opts, got, want)
		}
	}
}
