//go:build e2e

package e2e

import (
	"fmt"
	"syscall"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/testutil/queuetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestKilledJetStreamWorkerWithDefaults(t *testing.T) {
	t.Parallel() // mostly idle
	const defaultTimeout = "0s"
	server := newShellRig(t)
	stream := queuetest.Start(t, jetstream.ConsumerConfig{})
	queue := jetStreamQueue(t, server.statuswire, stream)
	director := startJobDirector(t)

	busy := queue.startWorker(t, director.urlFor(1))
	job := director.add("job", "step", defaultTimeout, false)
	stream.Enqueue(job.id)
	testkit.Eventually(t, "the job is in its step", func() bool { return job.count(1, "step") == 1 })
	queue.startWorker(t, director.urlFor(2))
	queue.startWorker(t, director.urlFor(3))
	busy.signal(t, syscall.SIGKILL)
	<-busy.exited

	for i := range 5 {
		stream.Enqueue(director.add(fmt.Sprint("other", i), "nowhere", defaultTimeout, false).id)
	}
	testkit.Eventually(t, "the other jobs have finished", func() bool { return stream.Unfinished() == 1 })
	job.proceed("step", anyWorker, "")
	testkit.Eventually(t, "the job has finished", func() bool { return pauseUnless(stream.Unfinished() == 0) })
	run := server.storedRun(t, job.id)
	t.Logf("%d redeliveries", stream.Redeliveries())
	if run.State != status.RunCompleted || run.Attempt != 2 || stream.Redeliveries() > 2 {
		t.Errorf("attempt %d is %s", run.Attempt, run.State)
	}
}
