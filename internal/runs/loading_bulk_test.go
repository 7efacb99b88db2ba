//go:build bulk

package runs_test

import (
	"fmt"
	"testing"

	"github.com/statuswire/statuswire/internal/runs"
	"github.com/statuswire/statuswire/internal/store/streams"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestRecoveryMakesNoRequestPerRun(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	s.PostponeRollovers()
	const conversations = 70
	each := func(f func(text string)) {
		for i := range conversations {
			s.c = status.ConversationID(fmt.Sprint("c", i))
			f(string(s.c))
		}
	}
	each(func(text string) {
		s.leaveWaiting("waiting", text)
		s.complete("ended", text)
		s.do("", nil, `{"op":"start","run":"running"}`)
		s.append(nil, "running", "a", "1", text)
	})
	testkit.Must(t, s.RollOver())
	each(func(string) { s.append(nil, "running", "a", "2", " in the journal") })
	before := s.Stats().Bytes
	// A lookup that is slow on a busy machine falls back to a request per run.
	testkit.Eventually(t, "a recovery makes few requests", func() bool { return s.requestsDuring(s.restart) < conversations/2 })
	s.PostponeRollovers()
	if s.Stats().Bytes != before {
		t.Errorf("%d bytes are counted, and were %d", s.Stats().Bytes, before)
	}
	testkit.Must(t, s.RollOver())
	s.dropHistory()
	s.restart()
	each(func(text string) {
		for id, want := range map[string]string{"waiting": text, "ended": text, "running": text + " in the journal"} {
			if got := s.get(id).Parts["a"]; got != want {
				t.Errorf("run %s has %q, want %q", id, got, want)
			}
		}
	})
}
