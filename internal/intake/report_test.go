package intake_test

import (
	"sync/atomic"
	"testing"

	"github.com/statuswire/statuswire/internal/intake"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestOverloadRejectionsAreReportedOnce(t *testing.T) {
	t.Parallel()
	var reported atomic.Uint64
	c := newCongestion(t, intake.Options{MaxPendingBytes: 128 << 10, OnRejected: func(r ingest.Rejection) {
		if r.Conversation == "c1" && r.Reply != "" && r.Err.Is(status.ErrOverloaded) {
			reported.Add(1)
		}
	}})
	c.publish(t, 1000, c.inbox(t).Subject)
	testkit.Must(t, c.intake.Stop(waitContext(t)))
	if got, want := reported.Load(), c.intake.Stats().Refused["overloaded"]; got != want || got == 0 {
		t.Errorf("reported %d of %d rejections", got, want)
	}
}
