//go:build e2e

package e2e

import (
	"strings"
	"syscall"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// TestRiverAdapterPredictsRiver compares what a run says after an error with what River then does.
func TestRiverAdapterPredictsRiver(t *testing.T) {
	t.Parallel()
	server, director := newShellRig(t), startJobDirector(t)
	queue, db := startRiverWithDatabase(t, server.statuswire)
	cases := []struct {
		id, action  string
		maxAttempts int
		wantError   string
		wantRetryAt bool
		wantInRiver string // in the end
	}{
		{"cancelled-in-river", "stop", 2, "cancel", false, "cancelled"},
		{"error", "fail", 2, "boom", true, "completed"},
		{"panic", "crash", 2, "boom", true, "completed"},
		{"last-error", "fail", 1, "boom", false, "discarded"},
		{"last-panic", "crash", 1, "boom", false, "discarded"},
		{"job-cancel", "give up", 2, "boom", false, "cancelled"},
		{"snooze", "postpone", 1, "", true, "completed"},
		{"shutdown", "stop", 1, "", false, "completed"},
	}
	for _, tt := range cases {
		director.add(tt.id, "step", longJobTimeout, false).park("raised")
		queue.do(t, "enqueue", tt.id)
		_, err := db.Exec(t.Context(), "update river_job set max_attempts = $1 where args->>'ID' = $2", tt.maxAttempts, tt.id)
		testkit.Must(t, err)
	}
	worker := queue.startWorker(t, director.urlFor(1))
	for _, tt := range cases {
		job := director.job(tt.id)
		testkit.Eventually(t, tt.id+" is parked", func() bool { return job.count(1, "step") == 1 && server.storedRun(t, tt.id+".s").ID != "" })
		job.proceed("step", 1, tt.action)
		switch tt.id {
		case "cancelled-in-river":
			queue.do(t, "cancel", "1")
		case "shutdown":
			worker.signal(t, syscall.SIGTERM)
			queue.startWorker(t, director.urlFor(2))
		}
		testkit.Eventually(t, tt.id+" has raised its error", func() bool { return job.count(1, "raised") == 1 })
		retried := tt.wantInRiver == "completed"
		runs := []status.Run{server.storedRun(t, tt.id), server.storedRun(t, tt.id+".s")}
		if tt.id == "cancelled-in-river" { // the server ends an interrupted step with its job
			runs = runs[:1]
			server.awaitRun(t, tt.id+".s", status.RunFailed)
			server.wantRunReply(t, "", "GET runs/"+tt.id+".s", "", "the job ended before this step had finished")
		}
		for _, run := range runs {
			if run.Queued != retried || (run.State == status.RunFailed) == retried || run.RetryAt.IsZero() == tt.wantRetryAt ||
				!strings.Contains(string(run.Error), tt.wantError) || tt.wantError == "" && run.Error != nil {
				t.Errorf("%s is %s, queued: %t, with the error %s and a retry at %v", run.ID, run.State, run.Queued, run.Error, run.RetryAt)
			}
		}
		job.proceed("raised", 1, "")
		testkit.Eventually(t, tt.id+" is "+tt.wantInRiver+" in River", func() bool {
			var state string
			testkit.Must(t, db.QueryRow(t.Context(), "select state::text from river_job where args->>'ID' = $1", tt.id).Scan(&state))
			return state == tt.wantInRiver
		})
		if state := server.storedRun(t, tt.id).State; (state == status.RunCompleted) != retried || (job.count(anyWorker, "commit") == 1) != retried {
			t.Errorf("%s is %s after %v", tt.id, state, job.history())
		}
	}
}
