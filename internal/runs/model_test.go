//go:build bulk

package runs_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/statuswire/statuswire/internal/runs"
	"github.com/statuswire/statuswire/internal/store/streams"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestRandomOperationsMatchModel(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	backups, webhooks := s.startBackups(), s.recordWebhooks()
	for seed := range testkit.Seeds(8) {
		s.c = status.ConversationID(fmt.Sprint("seed", seed))
		x := &modelTest{server: s, backups: backups, webhooks: webhooks, random: rand.New(rand.NewPCG(seed, 0))}
		for i := range 4 {
			x.runs = append(x.runs, &modelRun{id: fmt.Sprint("job.r:", i), shortTimeout: i%2 == 0, label: []string{"", "chat"}[i/2]})
			x.runs[i].forget()
		}
		for range 180 {
			x.step()
		}
		for _, m := range x.runs {
			x.compare(m)
		}
		testkit.Must(s.t, s.Delete(t.Context(), s.c))
	}
	testkit.Eventually(t, "the watermark is deleted", func() bool { return s.count(watermarkSubject) == 0 })
	if n := s.countRunsMessages() - s.count("run.~deleted.>"); n != 0 {
		t.Errorf("%d messages are left of deleted runs", n)
	}
}
