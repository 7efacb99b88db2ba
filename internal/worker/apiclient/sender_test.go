package apiclient

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// scriptedBatches gives every batch the same reply.
type scriptedBatches struct {
	*HTTP
	reply string
	err   error
	sent  int
}

func (s *scriptedBatches) sendBatch(context.Context, []byte, time.Time) ([]byte, error) {
	s.sent++
	return []byte(s.reply), s.err
}

// publishTogether publishes four deltas at the same moment, and returns what became of each.
func publishTogether(t *testing.T, s *Sender) []string {
	outcomes := make([]string, 4)
	var all sync.WaitGroup
	for i := range outcomes {
		p, err := Prepare("c", Status{Message: status.Message{Category: "engine", Text: "a"}, MergedID: new(runop.DeltaIDs).Next()})
		testkit.Must(t, err)
		all.Go(func() {
			outcomes[i] = "shared"
			_, err := s.Publish(t.Context(), p, func(error) (Ack, error) {
				outcomes[i] = "alone"
				time.Sleep(gatherTime / 2)
				return Ack{Duplicate: true}, nil
			})
			if err != nil {
				outcomes[i] = "rejected"
			}
		})
		synctest.Wait()
	}
	all.Wait()
	return outcomes
}

func TestSenderSettlesEachDelta(t *testing.T) {
	mixed := `{"results":[{"seq":1,"flush_ms":120},` + string(status.ErrRunEnded.Response()) + "," + string(status.ErrUnavailable.Response()) + "]}"
	allAlone := slices.Repeat([]string{"alone"}, 4)
	for name, tt := range map[string]struct {
		transport scriptedBatches
		want      []string
		batches   int
		interval  time.Duration
	}{
		"results":        {scriptedBatches{reply: mixed}, []string{"alone", "shared", "rejected", "alone"}, 2, 120 * time.Millisecond},
		"lost reply":     {scriptedBatches{err: Transient(errors.New("reset"))}, allAlone, 2, 40 * time.Millisecond},
		"unknown route":  {scriptedBatches{err: Permanent(errors.New("404"))}, allAlone, 1, 40 * time.Millisecond},
		"a proxy's page": {scriptedBatches{reply: "<html>"}, allAlone, 1, 40 * time.Millisecond},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := NewSender(&tt.transport, time.Second)
			for range 2 {
				if got := publishTogether(t, s); !slices.Equal(got, tt.want) {
					t.Errorf("%s: got %v, want %v", name, got, tt.want)
				}
			}
			schedule := s.Pace.NewSchedule()
			end := schedule(time.Now())
			if interval := schedule(end).Sub(end); tt.transport.sent != tt.batches || interval != tt.interval {
				t.Errorf("%s: %d batches and an interval of %v", name, tt.transport.sent, interval)
			}
		})
	}
}
