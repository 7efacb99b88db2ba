package demo_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/ops/demo"
	"github.com/statuswire/statuswire/status"
)

// TestNodesThatPlayTheSameRunSayTheSame has a second node begin in the middle of a run.
func TestNodesThatPlayTheSameRunSayTheSame(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithTimeout(t.Context(), time.Minute)
		defer stop()
		type said struct {
			at   time.Time
			text string
		}
		play := func(heard map[string]said) {
			demo.Run(ctx, func(_ context.Context, m status.Message) {
				if _, twice := heard[m.ID]; twice {
					t.Errorf("%q is said twice", m.ID)
				}
				heard[m.ID] = said{time.Now(), m.Text}
			})
		}
		first, second := map[string]said{}, map[string]said{}
		go play(first)
		time.Sleep(13 * time.Second)
		began := time.Now()
		play(second)
		synctest.Wait()
		if len(second) < 50 || len(first) <= len(second) {
			t.Fatalf("%d and %d statuses in a minute", len(first), len(second))
		}
		for id, s := range second {
			if f := first[id]; f.text != s.text || f.at != s.at && s.at != began {
				t.Errorf("%s: one says %v, the other %v", id, first[id], s)
			}
		}
	})
}
