//go:build integration

package broadcaster_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/testutil/runstest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestJobOutcomes(t *testing.T) {
	t.Parallel()
	server := startServer(app.Options{})
	t.Cleanup(server.stop)
	token := server.newToken("worker")
	for _, form := range []string{"HTTP", "NATS"} {
		var cases sync.WaitGroup // they mostly wait, so they do not each take a slot of -parallel
		for name, deliveries := range runstest.JobOutcomes(t) {
			cases.Go(func() {
				t.Run(form+"/"+name, func(t *testing.T) {
					var sent sentRequests
					for _, row := range deliveries {
						d := delivery{scenario: scenario{t, server.app.Publisher(), form, server, waitContext(t)}, row: row, sent: &sent}
						d.run(token)
						d.sendDuplicates()
					}
				})
			})
		}
		cases.Wait()
	}
}

func TestJobCompletesWhenRunStorageIsFull(t *testing.T) {
	var opts app.Options
	opts.Runs.StorageBytes = 1 << 20
	inEachForm(t, opts, map[string]func(scenario){"text": func(s scenario) {
		statuses := s.server.subscribe("status.c1.info")
		testkit.Must(s, s.job(func(_ context.Context, job *broadcaster.Job) (any, error) {
			return fmt.Fprint(job.Part("answer"), strings.Repeat("x", 2<<20))
		}))
		if notice := get(statuses.NextMsg(testkit.WaitLimit)); !strings.Contains(string(notice.Data), "incomplete") {
			s.Errorf("the notice is %s", notice.Data)
		}
		testkit.Eventually(s, "the run is completed", func() bool {
			runs, _, _ := s.server.operator.Runs(s.ctx, "c1", "completed", 1)
			return len(runs) == 1
		})
	}})
}
