//go:build e2e

package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func startReplicatedQueue(t *testing.T, retention jetstream.RetentionPolicy) *theirStream {
	t.Helper()
	config := queueConfig(retention)
	config.Replicas = 3
	return startTheirStream(t, config)
}

func (s *statuswire) wantUninterruptedReading(t *testing.T) {
	t.Helper()
	for line := range strings.Lines(s.Log()) {
		if strings.Contains(line, "cannot read the stream") {
			t.Fatalf("the reader was interrupted: %s", line)
		}
	}
}

// Services publish 600 statuses a second throughout, and Statuswire is down for eight seconds.
func TestReplicatedExternalStreamCatchesUpAfterOutage(t *testing.T) {
	t.Parallel()
	const perSecond, outageSeconds = 600, 8
	theirs := startReplicatedQueue(t, jetstream.LimitsPolicy)
	// On a busy machine, more statuses are published than the default retention keeps.
	settings := fmt.Sprintf("retention { max_per_subject: 100000 }\nexternal_nats { urls: [%q], %s }\n",
		"nats://statuswire:statuswire@"+theirs.Address, readQueue)
	n := startAlone(t, []string{"--config", writeConfig(t, settings)}).Nodes[0]
	n.run(t, "conversation", "create", "c1", "--owner", "alice")
	n.awaitLog(t, "reading a stream")
	theirs.publish(t, "queue.c1._run", `{"op":"start","run":"r","timeout":"1h"}`)
	theirs.awaitDrained(t)
	testkit.Must(t, n.Stop())

	work := &queuedWork{theirs: theirs}
	work.publish(t, outageSeconds*perSecond)
	began := time.Now()
	n.restart(t)
	testkit.Eventually(t, "the reader is less than a second behind", func() bool {
		due := int((outageSeconds + time.Since(began).Seconds()) * perSecond)
		work.publish(t, due-len(work.statuses))
		n.wantUninterruptedReading(t)
		info := theirs.consumerInfo(t)
		return info != nil && int(info.NumPending)+info.NumAckPending < perSecond
	})
	theirs.publish(t, "queue.c1._run", `{"op":"end","run":"r","state":"completed"}`)
	work.wantStored(t, n)
	n.wantUninterruptedReading(t)
}

// With this limit, every pull is filled, however slow the machine is.
func TestReplicatedExternalStreamDrainsInFullBatches(t *testing.T) {
	t.Parallel()
	theirs := startReplicatedQueue(t, jetstream.WorkQueuePolicy)
	_, err := theirs.js.CreateConsumer(t.Context(), "QUEUE", jetstream.ConsumerConfig{Durable: "statuswire", FilterSubject: "queue.*.*", MaxRequestBatch: 100})
	testkit.Must(t, err)
	s := theirs.link(t, readQueue)
	texts := numbered("", 2000)
	theirs.publishTexts(t, "c1", texts...)
	testkit.Eventually(t, "the stream is drained", func() bool {
		s.wantUninterruptedReading(t)
		return theirs.awaitLeader(t).State.Msgs == 0
	})
	s.awaitTexts(t, "c1", texts...)
}

func TestReplicatedExternalStreamSurvivesElections(t *testing.T) {
	t.Parallel()
	theirs := startReplicatedQueue(t, jetstream.LimitsPolicy)
	n := startAlone(t, theirs.flags(t, readQueue)).Nodes[0]
	n.run(t, "conversation", "create", "c1", "--owner", "alice")
	theirs.publish(t, "queue.c1._run", `{"op":"start","run":"r","timeout":"1h"}`)
	work := &queuedWork{theirs: theirs}
	const ofConsumer, ofStream = "CONSUMER.LEADER.STEPDOWN.QUEUE.statuswire", "STREAM.LEADER.STEPDOWN.QUEUE"
	stepDown := func(operation string) {
		testkit.Eventually(t, operation+" succeeds", func() bool {
			reply, err := theirs.nc.Request("$JS.API."+operation, nil, time.Second)
			return err == nil && strings.Contains(string(reply.Data), `"success":true`)
		})
	}
	theirs.awaitDrained(t)
	stepDown(ofConsumer) // while a pull waits
	for _, operation := range []string{ofConsumer, ofStream} {
		work.publish(t, 1500)
		stepDown(operation)
		theirs.awaitDrained(t)
	}
	if log := n.Log(); strings.Contains(log, "Leadership Change") {
		t.Errorf("a new leader was taken for an error:\n%s", log)
	}

	var leader int
	testkit.Eventually(t, "the consumer's leader is not the clients' server", func() bool {
		if info := theirs.consumerInfo(t); info != nil {
			leader = slices.Index([]string{"theirs0", "theirs1", "theirs2"}, info.Cluster.Leader)
		}
		if leader == 0 {
			stepDown(ofConsumer)
		}
		return leader > 0
	})
	work.publish(t, 1500)
	theirs.servers[leader].kill()
	theirs.awaitDrained(t)
	theirs.publish(t, "queue.c1._run", `{"op":"end","run":"r","state":"completed"}`)
	work.wantStored(t, n)
}
