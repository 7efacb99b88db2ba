package runs_test

import (
	"fmt"
	"sync"
	"testing"

	"github.com/statuswire/statuswire/internal/runs"
	"github.com/statuswire/statuswire/internal/store/cutoff"
	"github.com/statuswire/statuswire/internal/store/streams"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// A leader that resumes after a stall can begin a recovery while its successor writes.
func TestRecoveryBesideAnotherOwnerRepeatsNoText(t *testing.T) {
	for _, inChunk := range []bool{false, true} {
		t.Run(fmt.Sprint("in a chunk ", inChunk), func(t *testing.T) {
			s := newServer(t, streams.Retention{}, runs.Options{})
			s.do("", nil, `{"op":"start","run":"r"}`)
			s.append(nil, "r", "a", "1", "A")

			reading := make(chan struct{})
			written := make(chan struct{})
			waitForWrites := sync.OnceFunc(func() {
				close(reading)
				<-written
			})
			deps := s.deps
			deps.Clustered = true
			deps.HasOwner = func() bool { return false }
			deps.Cutoffs = func(status.ConversationID) cutoff.Cutoff {
				waitForWrites()
				return cutoff.Cutoff{}
			}
			resumed := runs.New(deps, s.opts)
			testkit.Must(t, resumed.Start(t.Context()))
			<-reading
			s.append(nil, "r", "a", "2", "B")
			if inChunk {
				s.get("r")
			}
			s.Crash()
			close(written)

			s.Service = resumed
			testkit.Eventually(t, "the recovery ends", func() bool {
				_, err := s.try("", `{"op":"get","run":"r"}`)
				return err == nil
			})
			s.restart()
			if got := s.get("r").Parts["a"]; got != "AB" {
				t.Errorf("the text is %q, want AB", got)
			}
		})
	}
}
