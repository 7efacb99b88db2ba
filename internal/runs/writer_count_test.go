package runs_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/runs"
	"github.com/statuswire/statuswire/internal/store/streams"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// appendUnanswered publishes a delta without a reply subject, and waits until the run's text ends with it.
func (s *server) appendUnanswered(run, text string) {
	s.t.Helper()
	s.check(text, s.submit("engine", fmt.Sprintf(`{"run":%q,"append":"a","text":%q}`, run, text), ""), nil)
	testkit.Eventually(s.t, "the delta is stored", func() bool { return strings.HasSuffix(s.get(run).Parts["a"], text) })
}

// forEachStorage runs a test in which the text stays in memory, and in which it is recovered from the
// journal and from the chunks.
func forEachStorage(t *testing.T, test func(s *server, interrupt func())) {
	for name, interrupt := range map[string]func(*server){
		"memory":  func(*server) {},
		"journal": (*server).restart,
		"chunks":  func(s *server) { testkit.Must(s.t, s.RollOver()); s.restart() },
	} {
		t.Run(name, func(t *testing.T) {
			s := newServer(t, streams.Retention{}, runs.Options{})
			test(s, func() { interrupt(s) })
		})
	}
}

func TestRunWithUnansweredDeltaNeedsCount(t *testing.T) {
	forEachStorage(t, func(s *server, interrupt func()) {
		s.do("", nil, `{"op":"start","run":"r"}`)
		s.appendUnanswered("r", "Dö ")
		interrupt()
		s.append(nil, "r", "a", "1", "it.")
		s.do("", status.ErrBadRequest, `{"op":"end","run":"r","state":"completed"}`)
		s.do("", status.ErrBadRequest, `{"op":"end","run":"r","state":"completed","sent_bytes":-1}`)
		s.do("", nil, `{"op":"end","run":"r","state":"completed","sent_bytes":7}`)
		s.do("", nil, `{"op":"end","run":"r","state":"completed","sent_bytes":7}`)
	})
}

func TestWorkerWithoutTextCompletesRunOfAnotherWriter(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	s.do("", nil, `{"op":"start","run":"r"}`)
	s.appendUnanswered("r", "Done.")
	s.do("", nil, `{"op":"end","run":"r","state":"completed","sent_bytes":0}`)
}

func TestRunDoesNotCompleteWithHole(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	s.do("", nil, `{"op":"start","run":"r"}`)
	s.appendUnanswered("r", "Do ")
	s.restart()
	s.appendUnanswered("r", "delete.")
	s.do("", status.ErrRunEnded, `{"op":"end","run":"r","state":"completed","sent_bytes":%d}`, len("Do NOT delete."))
	s.wantFailed("r", "Do delete.", "missing")
}

func TestAttemptAfterMissingBytesReusesNothing(t *testing.T) {
	for name, c := range map[string]struct {
		request string
		want    *status.Error
	}{
		"completed": {`"op":"end","state":"completed"`, status.ErrRunEnded},
		"failed":    {`"op":"end","state":"failed"`, nil},
		"released":  {`"op":"release"`, nil},
	} {
		t.Run(name, func(t *testing.T) {
			s := newServer(t, streams.Retention{}, runs.Options{})
			s.do("", nil, `{"op":"start","run":"r","attempt":"next"}`)
			s.append(nil, "r", "a", "1", "Do ")
			s.do("", c.want, `{%s,"run":"r","sent_bytes":4}`, c.request)
			s.restart()
			s.do("", status.ErrRunEnded, `{"op":"start","run":"r","attempt":"next","resume":true}`)
			if next := s.do("", nil, `{"op":"start","run":"r","attempt":"next"}`); next.Attempt < 1000 {
				t.Errorf("attempt %d may have been given out before", next.Attempt)
			}
		})
	}
}

func TestLateEndOfJobIsCounted(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	for run, want := range map[string]*status.Error{"3": nil, "4": status.ErrRunEnded} {
		s.do("", nil, `{"op":"start","run":%q,"job":true,"attempt":"next","worker":"w","timeout":"1s"}`, run)
		s.append(nil, run, "a", "1", "Do ")
		testkit.Eventually(t, "the run times out", func() bool { return s.get(run).State == status.RunTimedOut })
		s.restart()
		s.do("", want, `{"op":"end","run":%q,"state":"completed","sent_bytes":%s}`, run, run)
	}
}

func TestOnlyMissingBytesFailRun(t *testing.T) {
	forEachStorage(t, func(s *server, interrupt func()) {
		for _, c := range []struct {
			run  string
			sent int
			want *status.Error
		}{{"whole", 18, nil}, {"two writers", 5, nil}, {"holed", 20, status.ErrRunEnded}} {
			s.do("", nil, `{"op":"start","run":%q,"attempt":1,"replace":true}`, c.run)
			s.append(nil, c.run, "a", "1", "the first attempt")
			s.do("", nil, `{"op":"start","run":%q,"attempt":2,"resume":true}`, c.run)
			for _, fields := range []string{
				`"text":"draft","id":"1"`,
				`"text":"draft","id":"1"`,
				`"text":""`,
				`"text":"","replace":true`,
				`"text":"né\ud83d"`,
				`"text":"\ude00"`,
				`"text":"\ud83d"`,
				`"text":"!"`,
			} {
				s.check(fields, s.publish("engine", fmt.Sprintf(`{"run":%q,"attempt":2,"append":"a",%s}`, c.run, fields)), nil)
			}
			interrupt()
			s.do("", c.want, `{"op":"end","run":%q,"attempt":2,"state":"completed","sent_bytes":%d}`, c.run, c.sent)
		}
	})
}
