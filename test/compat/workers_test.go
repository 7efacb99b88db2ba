//go:build compat && unix

package compat

import (
	"strings"
	"testing"

	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// Release 0.4 has no release, needs_worker or point of no return. Only the last is an error.
func TestCurrentWorkersUseReleaseWithoutQueues(t *testing.T) {
	t.Parallel()
	n := newNode(t).start(t, releasesSince("59c6670")[0].Binary(t))
	n.cli(t, "conversation", "create", "c1", "--owner", "alice")

	current := currentBinary(t)
	out, err := output(n.dir, current, "exec", "c1", "--data", n.dir, "--flush-timeout", "2m", "--id", "shell", "--", "sh", "-c",
		`"$0" ask Go? --id q --timeout 100ms 2>&1; "$0" point-of-no-return || echo refused`, current)
	if err != nil || !strings.Contains(out, "the question has expired") || !strings.Contains(out, "refused") {
		t.Errorf("exec: %v\n%s", err, out)
	}

	publisher, err := broadcaster.NewPublisher(n.connect(t, "service").Conn(), broadcaster.PublisherOptions{})
	testkit.Must(t, err)
	run, err := publisher.StartRun(t.Context(), "c1", "go", broadcaster.RunOptions{Attempt: status.NextAttempt})
	testkit.Must(t, err)
	if run.PointOfNoReturn(t.Context()) == nil {
		t.Error("the point of no return was passed")
	}
	testkit.Must(t, run.Detach(t.Context()))
}
