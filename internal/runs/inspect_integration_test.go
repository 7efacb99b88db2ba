//go:build integration

package runs_test

import (
	"testing"

	"github.com/statuswire/statuswire/internal/runs"
	"github.com/statuswire/statuswire/internal/store/streams"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestRunIsSilentFromHalfItsTimeoutUntilItsNextHeartbeat(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	s.do("", nil, `{"op":"start","run":"queued","queued":true,"timeout":"20s"}`)
	s.do("", nil, `{"op":"start","run":"waiting","timeout":"20s"}`)
	s.do("", nil, `{"op":"ask","run":"waiting","question":"q","text":"Go?"}`)
	s.do("", nil, `{"op":"start","run":"patient","timeout":"1h"}`)
	s.do("", nil, `{"op":"start","run":"silent","timeout":"20s"}`)
	testkit.Eventually(t, "a run is silent", func() bool { return s.runCounts()["silent"] == 1 })
	s.wantListed(`"silent":true`, "silent")
	s.do("", nil, `{"op":"heartbeat","run":"silent"}`)
	s.wantListed(`"silent":true`, "")
}
