//go:build bulk

package runs_test

import (
	"strconv"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/runs"
	"github.com/statuswire/statuswire/internal/store/streams"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestDeltasOfManyRunsAreJournaledInBoundedMessages(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	const n = 40
	text, acks := strings.Repeat("\x01", 10_000), s.inbox() // 60 kB as JSON
	for i := range n {
		s.do("", nil, `{"op":"start","run":"r%d"}`, i)
	}
	s.PostponeRollovers()
	resume := s.HoldJournal()
	for i := range n {
		s.check("a delta", s.submit("engine", delta("r"+strconv.Itoa(i), "a", "1", text), acks.Subject), nil)
	}
	s.check("a plain status", s.publish("engine", `{"text":"plain"}`), nil)
	early, _, _ := acks.Pending()
	resume()
	if early > 0 {
		t.Fatalf("%d deltas were acknowledged before the journal had them", early)
	}
	for range n {
		m, err := acks.NextMsg(testkit.WaitLimit)
		testkit.Must(t, err)
		s.check("an acknowledgement", status.ErrorOf(m.Data), nil)
	}
	s.Crash()
	s.dropHistory()
	s.restart()
	for i := range n {
		if got := s.get("r" + strconv.Itoa(i)).Parts["a"]; got != text {
			t.Errorf("run %d has %d bytes", i, len(got))
		}
	}
}
