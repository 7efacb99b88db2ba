//go:build integration

package webhooks_test

import (
	"testing"

	"github.com/statuswire/statuswire/internal/delivery/webhooks"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestFullBacklogDropsItsOldestEvents(t *testing.T) {
	t.Parallel()
	for name, newEngine := range map[string]func(*testing.T) *engine.Engine{
		"one node": startEngine,
		"cluster": func(t *testing.T) *engine.Engine {
			nodes := enginetest.Cluster(t, 0)
			for i := range nodes {
				nodes[i].Webhooks = true
			}
			return enginetest.StartAll(t, nodes)[0]
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			e, app, other := newEngine(t), startApplication(t, accept), startApplication(t, accept)
			limitBacklog(t, e, 3)
			onlyAnswers := other.receiver()
			onlyAnswers.Events = []string{"run.answered"}
			s := open(t, e, webhooks.Options{Backlog: 3}, app.receiver(), onlyAnswers)
			testkit.Must(t, s.Enqueue(t.Context(), event("run.answered", "1")))
			s.enqueue("2", "3", "4", "5")
			testkit.Must(t, s.Start(t.Context()))
			other.await(t, "1", 1)
			for _, run := range []string{"3", "4", "5"} {
				app.await(t, run, 1)
			}
			if st := s.Stats(); st[0].Displaced != 2 || st[1].Displaced != 0 || len(app.of("1"))+len(app.of("2")) != 0 || s.log.Count("is full") != 1 {
				t.Errorf("%+v\n%s", st, s.log)
			}
		})
	}
}
