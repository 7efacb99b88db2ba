//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestJobsGoOnAfterRestore(t *testing.T) {
	t.Parallel()
	service, _ := startWorkerServer(t)
	publisher, err := broadcaster.ConnectWith(service.s.HTTP, service.token, broadcaster.PublisherOptions{Timeout: 90 * time.Second})
	testkit.Must(t, err)
	backup, commits := filepath.Join(t.TempDir(), "backup.zip"), 0
	commit := func(ctx context.Context, job *broadcaster.Job) (any, error) {
		fmt.Fprint(job.Part("answer"), "after")
		return nil, job.Commit(ctx, func(context.Context) error { commits++; return nil })
	}
	service.mustRun(t, "PUT", "queued", `{"queued":true,"controllers":["alice"]}`)
	testkit.Must(t, publisher.Job(t.Context(), "c1", "working", func(ctx context.Context, job *broadcaster.Job) (any, error) {
		service.s.run(t, "backup", backup)
		fmt.Fprint(job.Part("answer"), "before")
		testkit.Eventually(t, "the text is stored", func() bool { return service.mustRun(t, "GET", "working", "").Parts["answer"] != "" })
		service.s.run(t, "restore", backup, "--replace")
		return commit(ctx, job)
	}, broadcaster.JobOptions{Controllers: []status.UserID{"alice"}}))
	testkit.Must(t, publisher.Job(t.Context(), "c1", "queued", commit, broadcaster.JobOptions{KeepText: true}))

	for id, text := range map[string]string{"working": "[… output may be missing here]\nafter", "queued": "after"} {
		run := service.mustRun(t, "GET", id, "")
		if run.State != status.RunCompleted || run.Parts["answer"] != text || run.Retries != 0 || len(run.Controllers) != 1 || commits != 2 {
			t.Errorf("after %d commits, the run is %+v", commits, run)
		}
	}
}
