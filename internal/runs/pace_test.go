package runs

import (
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/runop"
)

func TestPaceFollowsTheNumberOfAnswers(t *testing.T) {
	p := newPace(2)
	now := time.Now()
	var sent uint64
	for _, load := range []struct {
		answers uint64
		want    string
	}{{100, ""}, {320, `"flush_ms":80`}, {5000, `"flush_ms":120`}, {1, ""}} {
		for range 50 {
			now = now.Add(paceWindow)
			sent += load.answers * uint64(paceWindow) / uint64(p.wanted.Round(runop.MergeSlot))
			p.update(now, sent)
		}
		if p.field != load.want {
			t.Errorf("%d answers: got %q, want %q", load.answers, p.field, load.want)
		}
	}
}
