package runs_test

import (
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/runs"
	"github.com/statuswire/statuswire/internal/store/streams"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// awaitExpiry lowers the age limit of STATUS, and waits until the run is gone.
func (s *server) awaitExpiry(run string) {
	testkit.Eventually(s.t, run+" expires", func() bool {
		s.AssumeRetention(time.Nanosecond)
		return s.count("run."+string(s.c)+"."+status.SafeToken(run)+".*") == 0
	})
}

func TestLoweringMaxAgeKeepsEndedRuns(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	for i, maxAge := range []time.Duration{0, time.Hour, time.Millisecond} {
		s.opts.MaxAge = maxAge
		s.restart()
		s.do("", nil, `{"op":"start","run":%d}`, i)
		s.do("", nil, `{"op":"end","run":%d,"state":"completed"}`, i)
	}
	testkit.Eventually(t, "the last run expires", func() bool { return s.count("run.c.2.*") == 0 })
	s.get("0")
	s.get("1")
}

func TestMaxAgeOutlastsStatuses(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	for i, maxAge := range []time.Duration{time.Hour, 0} {
		s.opts.MaxAge = maxAge
		s.restart()
		s.do("", nil, `{"op":"start","run":%d}`, i)
		s.do("", nil, `{"op":"end","run":%d,"state":"completed"}`, i)
	}
	testkit.Eventually(t, "the run without the setting expires", func() bool {
		s.AssumeRetention(time.Millisecond)
		return s.count("run.c.1.*") == 0
	})
	s.get("0")
}

func TestCancelOutlastsMaxAgeWhileWorkerIsExpected(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	for _, run := range []string{"by a user", "by the application", "between attempts", "stopped"} {
		s.do("", nil, `{"op":"start","run":%q,"queued":true,"queue_timeout":"168h"}`, run)
	}
	s.do("", nil, `{"op":"start","run":"between attempts","attempt":1}`)
	s.do("", nil, `{"op":"end","run":"between attempts","state":"failed"}`)
	s.do("", nil, `{"op":"start","run":"stopped","attempt":1}`)
	s.do("", nil, `{"op":"start","run":"parent"}`)
	s.do("", nil, `{"op":"start","run":"step","parent":"parent","queued":true}`)
	for _, run := range []string{"by a user", "between attempts", "step", "stopped"} {
		s.do("alice", nil, `{"op":"cancel","run":%q}`, run)
	}
	s.do("", nil, `{"op":"end","run":"by the application","state":"cancelled"}`)
	s.do("", nil, `{"op":"end","run":"parent","state":"completed"}`)
	s.do("", nil, `{"op":"end","run":"stopped","state":"cancelled"}`)
	s.restart()
	s.awaitExpiry("stopped")
	for _, run := range []string{"by a user", "by the application", "between attempts", "step"} {
		if got := s.do("", nil, `{"op":"start","run":%q,"attempt":"next"}`, run); got.State != status.RunCancelled {
			t.Errorf("the worker of %q is told to work: %+v", run, got)
		}
	}
}
