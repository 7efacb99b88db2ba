package demo_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/ops/demo"
	"github.com/statuswire/statuswire/status"
)

// The second node starts in the middle of a run.
func TestNodesPublishIdenticalRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithTimeout(t.Context(), time.Minute)
		defer stop()
		type published struct {
			at   time.Time
			text string
		}
		play := func(byID map[string]published) {
			demo.Run(ctx, func(_ context.Context, m status.Message) {
				if _, duplicate := byID[m.ID]; duplicate {
					t.Errorf("%q was published twice", m.ID)
				}
				byID[m.ID] = published{time.Now(), m.Text}
			})
		}
		first, second := map[string]published{}, map[string]published{}
		go play(first)
		time.Sleep(13 * time.Second)
		start := time.Now()
		play(second)
		synctest.Wait()
		if len(second) < 50 || len(first) <= len(second) {
			t.Fatalf("%d and %d statuses in a minute", len(first), len(second))
		}
		for id, s := range second {
			if f := first[id]; f.text != s.text || f.at != s.at && s.at != start {
				t.Errorf("%s: first node published %v, second %v", id, first[id], s)
			}
		}
	})
}
