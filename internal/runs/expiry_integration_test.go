//go:build integration

package runs_test

import (
	"testing"

	"github.com/statuswire/statuswire/internal/runs"
	"github.com/statuswire/statuswire/internal/store/streams"
)

func TestTurnOutlastsItsApproval(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	s.do("", nil, `{"op":"start","run":"approval","exclusive":"chat-approval","metadata":{"turn":"turn"}}`)
	s.do("", nil, `{"op":"ask","run":"approval","question":"q","text":"Pay?","timeout":"30d"}`)
	s.complete("turn", "I will pay.")
	s.complete("job", "unrelated")
	s.restart()
	s.awaitExpiry("job")
	if got := s.get("turn").Parts["a"]; got != "I will pay." {
		t.Errorf("the turn has %q", got)
	}
	s.do("", nil, `{"op":"end","run":"approval","state":"completed"}`)
	s.awaitExpiry("turn")
}
