//go:build e2e

package e2e

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/testutil/proxytest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestFailingIDInExternalStreamWaitsAlone(t *testing.T) {
	t.Parallel()
	for retention, count := range map[jetstream.RetentionPolicy]int{jetstream.LimitsPolicy: 2500, jetstream.WorkQueuePolicy: 300} {
		t.Run(retention.String(), func(t *testing.T) {
			t.Parallel()
			theirs := startTheirStream(t, queueConfig(retention))
			directory := startPatchyDirectory(t)
			directory.failing.Store("bad", true)
			directory.failing.Store("statuswire_check", true) // so the directory counts as down at each start
			n := startAlone(t, directory.flags(t, theirs.Address)).Nodes[0]
			theirs.publishRun(t, "bad", "r", "A", "B")
			theirs.publishTexts(t, "bad", numbered("", count)...)
			theirs.publishTexts(t, "c1", "before")
			n.awaitTexts(t, "c1", "before")

			n.Kill()
			n.restart(t)
			theirs.publishTexts(t, "c1", "after")
			n.awaitTexts(t, "c1", "before", "after")
			n.awaitMetric(t, waitingMetric, func(v float64) bool { return v == 1 })
			n.startRunDirectly(t, "c1", "silent", "100ms")
			n.awaitEndedRun(t, "c1", "silent", status.RunTimedOut, "")

			directory.failing.Clear()
			theirs.publishTexts(t, "bad", "last")
			n.awaitTexts(t, "bad", append(numbered("", count), "last")...)
			n.awaitEndedRun(t, "bad", "r", status.RunCompleted, "AB")
			n.awaitMetric(t, waitingMetric, func(v float64) bool { return v == 0 })
			theirs.awaitDrained(t)
		})
	}
}

func TestFailingIDCannotFillWorkQueueConsumer(t *testing.T) {
	t.Parallel()
	config := queueConfig(jetstream.WorkQueuePolicy)
	config.ConsumerLimits.MaxAckPending = 20
	theirs := startTheirStream(t, config)
	directory := startPatchyDirectory(t)
	n := startAlone(t, directory.flags(t, theirs.Address)).Nodes[0]
	theirs.publish(t, "queue.bad._run", `{"op":"start","run":"r","timeout":"1h"}`)
	theirs.awaitDrained(t)
	testkit.Must(t, n.Stop()) // it forgets the directory's answer
	directory.failing.Store("bad", true)
	theirs.publish(t, "queue.bad.engine", slices.Repeat([]string{queuedDelta("r", "lost")}, 50)...)
	theirs.publishTexts(t, "c1", "behind")
	n.restart(t)
	n.awaitLog(t, "wait in the external stream")
	n.awaitTexts(t, "c1", "behind")

	directory.failing.Clear()
	theirs.publish(t, "queue.bad._run", `{"op":"end","run":"r","state":"completed"}`)
	n.awaitEndedRun(t, "bad", "r", status.RunFailed, "")
}

func TestManyFailingIDsNeitherStopExternalStreamNorCutRuns(t *testing.T) {
	t.Parallel()
	theirs := startTheirStream(t, queueConfig(jetstream.LimitsPolicy))
	directory := startPatchyDirectory(t)
	n := startAlone(t, directory.flags(t, theirs.Address)).Nodes[0]
	ids := numbered("bad", 1024)
	for _, c := range ids {
		theirs.publish(t, "queue."+c+"._run", `{"op":"start","run":"r","timeout":"1h"}`)
	}
	theirs.awaitDrained(t)
	n.awaitMetric(t, waitingMetric, func(v float64) bool { return v == 0 })
	testkit.Must(t, n.Stop()) // it forgets the directory's answers
	for _, c := range ids {
		directory.failing.Store(c, true)
		theirs.publish(t, "queue."+c+".engine", queuedDelta("r", "A"))
	}
	n.restart(t)
	n.awaitLog(t, "the directory fails for too many conversations")
	theirs.publishTexts(t, "c1", "behind")
	n.awaitTexts(t, "c1", "behind")

	directory.failing.Clear()
	for _, c := range ids {
		theirs.publish(t, "queue."+c+"._run", `{"op":"end","run":"r","state":"completed"}`)
	}
	service := connectAs(t, n.statuswire, "service")
	for _, c := range ids {
		var run status.Run
		testkit.Eventually(t, "the run of "+c+" ends", func() bool {
			run = runOf(t, service, c, "r")
			return run.State.Ended()
		})
		if run.State != status.RunFailed && run.Parts["a"] != "A" {
			t.Errorf("the run of %s is %s with %q", c, run.State, run.Parts["a"])
		}
	}
}

func TestDirectoryOutageLosesNothingInExternalStream(t *testing.T) {
	t.Parallel()
	config := queueConfig(jetstream.WorkQueuePolicy)
	config.ConsumerLimits.MaxAckPending = 20
	theirs := startTheirStream(t, config)
	directory := startPatchyDirectory(t)
	directory.isDown.Store(true)
	s := startStatuswire(t, directory.flags(t, theirs.Address)...)
	theirs.publishTexts(t, "c1", numbered("", 50)...)
	// The lag grows for longer than a single failing conversation would be kept.
	for _, seconds := range []float64{5, 10, 15} {
		s.awaitMetric(t, lagMetric, func(v float64) bool { return v > seconds })
	}
	directory.isDown.Store(false)
	s.awaitTexts(t, "c1", numbered("", 50)...)
}

func TestPausedExternalConsumerDelaysOnlyItsRuns(t *testing.T) {
	t.Parallel()
	theirs := startTheirStream(t, queueConfig(jetstream.LimitsPolicy))
	s := theirs.link(t, readQueue)
	s.run(t, "conversation", "create", "c2", "--owner", "alice")
	s.awaitLog(t, "reading a stream")
	_, err := theirs.js.PauseConsumer(t.Context(), "QUEUE", "statuswire", time.Now().Add(time.Hour))
	testkit.Must(t, err)
	theirs.publish(t, "queue.c1.engine", queuedDelta("queued", "A"))
	theirs.publish(t, "queue.c1._run", `{"op":"end","run":"queued","state":"completed"}`)
	s.awaitMetric(t, lagMetric, func(v float64) bool { return v > 1 })

	s.startRunDirectly(t, "c1", "queued", "100ms")
	s.startRunDirectly(t, "c2", "silent", "500ms")
	s.awaitEndedRun(t, "c2", "silent", status.RunTimedOut, "")
	_, err = theirs.js.ResumeConsumer(t.Context(), "QUEUE", "statuswire")
	testkit.Must(t, err)
	s.awaitEndedRun(t, "c1", "queued", status.RunCompleted, "A")
	s.awaitMetric(t, lagMetric, func(v float64) bool { return v == 0 })
}

func TestDeletedTextNeverReturnsFromExternalStream(t *testing.T) {
	t.Parallel()
	theirs := startTheirStream(t, queueConfig(jetstream.LimitsPolicy))
	c := startCluster(t, 3, theirs.flags(t, readQueue)...)
	c.create(t, "c1")
	c.create(t, "c2")
	other := c.others(activeNode(t, c.Nodes))[0]
	reuse := func(owner string) {
		other.run(t, "conversation", "delete", "c1")
		other.run(t, "conversation", "create", "c1", "--owner", owner)
	}
	theirs.publishTexts(t, "c1", "for alice")
	theirs.publishRun(t, "c2", "deleted", "secret")
	other.awaitEndedRun(t, "c2", "deleted", status.RunCompleted, "secret")
	theirs.awaitDrained(t)
	file := other.takeBackup(t)
	other.run(t, "run", "delete", "c2", "deleted")
	theirs.publishRun(t, "c2", "unsaved", "secret")
	other.awaitEndedRun(t, "c2", "unsaved", status.RunCompleted, "secret")
	other.run(t, "run", "delete", "c2", "unsaved")

	_, err := theirs.js.PauseConsumer(t.Context(), "QUEUE", "statuswire", time.Now().Add(time.Hour))
	testkit.Must(t, err)
	theirs.publishTexts(t, "c1", "for alice, and not read yet")
	reuse("carol")
	theirs.deleteConsumer(t)
	theirs.publishTexts(t, "c2", "after the backup")
	other.awaitTexts(t, "c2", "after the backup")
	theirs.publishTexts(t, "c1", "for carol")
	other.awaitTexts(t, "c1", "for carol")
	if run := runOf(t, connectAs(t, other.statuswire, "service"), "c2", "deleted"); run.ID != "" {
		t.Errorf("the deleted run is back: %+v", run)
	}

	other.run(t, "restore", file, "--replace")
	theirs.publishTexts(t, "c2", "after the restore")
	other.awaitTexts(t, "c2", "after the backup", "after the restore")
	other.awaitTexts(t, "c1", "for carol")
	for _, id := range []string{"deleted", "unsaved"} {
		if run := runOf(t, connectAs(t, other.statuswire, "service"), "c2", id); run.ID != "" {
			t.Errorf("the restore has brought a deleted run back: %+v", run)
		}
	}

	other.run(t, "conversation", "delete", "c1")
	other.run(t, "restore", file, "--replace", "--bring-back", "conversation:c1")
	theirs.publishTexts(t, "c2", "at last")
	other.awaitTexts(t, "c2", "after the backup", "after the restore", "at last")
	other.awaitTexts(t, "c1", "for alice")
}

func TestDeletionNeedsNoExternalNATS(t *testing.T) {
	t.Parallel()
	theirs := startTheirStream(t, queueConfig(jetstream.LimitsPolicy))
	theirs.publishTexts(t, "c1", "for alice")
	link := proxytest.Start(t)
	s := startStatuswire(t, externalNATSFlags(t, "nats://statuswire:statuswire@"+link.Address(), readQueue)...)
	s.run(t, "conversation", "create", "c1", "--owner", "alice")
	s.run(t, "conversation", "delete", "c1")
	s.run(t, "conversation", "create", "c1", "--owner", "carol")
	link.SetTarget(theirs.Address)
	theirs.awaitDrained(t)
	theirs.publishTexts(t, "c1", "for carol")
	s.awaitTexts(t, "c1", "for carol")
}

func TestRestoreOnNewMachineReadsExternalStreamAgain(t *testing.T) {
	t.Parallel()
	theirs := startTheirStream(t, queueConfig(jetstream.LimitsPolicy))
	old := theirs.link(t, readQueue)
	theirs.publishTexts(t, "c1", "saved")
	theirs.awaitDrained(t)
	file := old.takeBackup(t)
	theirs.publishRun(t, "c1", "r", "A", "B")
	theirs.publishTexts(t, "c1", "not saved")
	theirs.awaitDrained(t)
	testkit.Must(t, old.Stop())

	dir := t.TempDir()
	copyKeys(t, old.DataDir, dir)
	s := startStatuswireIn(t, dir, theirs.flags(t, readQueue)...)
	s.awaitLog(t, "reading a stream")
	s.run(t, "restore", file)
	s.awaitTexts(t, "c1", "saved", "not saved")
	s.awaitEndedRun(t, "c1", "r", status.RunCompleted, "AB")
}

// Each of the large messages takes longer than the pings, the pulls and the acknowledgements may.
func TestLargeMessageCrossesSlowLinkFromExternalNATS(t *testing.T) {
	t.Parallel()
	theirs := startTheirStream(t, queueConfig(jetstream.LimitsPolicy))
	link := theirs.slowLink(t, 100_000)
	s := startStatuswire(t, externalNATSFlags(t, "nats://statuswire:statuswire@"+link.Address(), readQueue)...)
	s.run(t, "conversation", "create", "c1", "--owner", "alice")
	s.awaitLog(t, "reading a stream")
	large := strings.Repeat("x", 60_000)
	theirs.publishTexts(t, "c1", "first", large, strings.Repeat("x", 800_000), "last")
	s.awaitTexts(t, "c1", "first", large, "last")
	if log := s.Log(); strings.Contains(log, "not connected") || strings.Contains(log, "cannot read the stream") {
		t.Errorf("the slow link was taken for a dead one:\n%s", log)
	}
}

func TestExternalStreamAdaptsToTheirLimits(t *testing.T) {
	t.Parallel()
	config := queueConfig(jetstream.LimitsPolicy)
	config.ConsumerLimits.InactiveThreshold = time.Hour
	theirs := startTheirStream(t, config)
	theirs.crashAndConfigure(t, "max_ack_pending: 300, max_request_batch: 7", `publish: ">"`)
	s := theirs.link(t, readQueue)
	s.awaitLog(t, "inactive_threshold: 1h")
	texts := numbered("", 400)
	theirs.publishTexts(t, "c1", texts...)
	s.awaitTexts(t, "c1", texts...)

	consumer, err := theirs.js.Consumer(t.Context(), "QUEUE", "statuswire")
	testkit.Must(t, err)
	limited := consumer.CachedInfo().Config
	limited.MaxRequestExpires = time.Second
	limited.MaxRequestMaxBytes = 500
	_, err = theirs.js.UpdateConsumer(t.Context(), "QUEUE", limited)
	testkit.Must(t, err)
	more := numbered(strings.Repeat("x", 1000), 20)
	theirs.publishTexts(t, "c1", more...)
	s.awaitTexts(t, "c1", append(texts, more...)...)
}
