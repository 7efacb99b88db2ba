//go:build e2e

package e2e

import (
	"encoding/json"
	"flag"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

var streamDowntime = flag.Duration("stream.downtime", 125*time.Second, "how long Statuswire is down in TestExternalStreamOutlastsDuplicateWindow")

const readQueue = "stream: QUEUE, stream_prefix: queue"

func queueConfig(retention jetstream.RetentionPolicy) jetstream.StreamConfig {
	return jetstream.StreamConfig{Name: "QUEUE", Subjects: []string{"queue.*.*"}, Retention: retention}
}

func queuedDelta(run, text string) string {
	return fmt.Sprintf(`{"text":%q,"run":%q,"append":"a"}`, text, run)
}

// queuedWork is numbered statuses without ids, with a delta of the run r after every tenth.
type queuedWork struct {
	theirs   *theirStream
	statuses []string
	text     string
}

func (w *queuedWork) publish(t *testing.T, count int) {
	t.Helper()
	send := func(subject, body string) {
		_, err := w.theirs.js.PublishAsync(subject, []byte(body), jetstream.WithStallWait(testkit.WaitLimit))
		testkit.Must(t, err)
	}
	for range count {
		number := strconv.Itoa(len(w.statuses))
		w.statuses = append(w.statuses, number)
		send("queue.c1.info", `{"text":"`+number+`"}`)
		if len(w.statuses)%10 == 0 {
			w.text += number + " "
			send("queue.c1.engine", queuedDelta("r", number+" "))
		}
	}
	<-w.theirs.js.PublishAsyncComplete()
}

// wantStored also counts the sequences, because retention could hide duplicates.
func (w *queuedWork) wantStored(t *testing.T, n *clusterNode) {
	t.Helper()
	w.theirs.awaitDrained(t)
	if run := n.storedRun(t, "r"); run.State != status.RunCompleted || run.Parts["a"] != w.text {
		t.Errorf("the run is %s (%s) with %d bytes, want %d", run.State, run.Error, len(run.Parts["a"]), len(w.text))
	}
	if got := n.allInfoTexts(t); !slices.Equal(got, w.statuses) {
		t.Errorf("the %d stored statuses are not the %d published ones in order", len(got), len(w.statuses))
	}
	const events = 2
	if got, want := n.lastSequence(t), len(w.statuses)+len(w.statuses)/10+events; got != want {
		t.Errorf("%d statuses were stored, want %d", got, want)
	}
}

// allInfoTexts reads more than `statuswire tail` can.
func (s *statuswire) allInfoTexts(t *testing.T) (texts []string) {
	t.Helper()
	nc := connectAs(t, s, "operator")
	for seq := uint64(0); ; {
		reply, err := nc.Request("$JS.API.STREAM.MSG.GET.STATUS", fmt.Appendf(nil, `{"seq":%d,"next_by_subj":"status.c1.info"}`, seq+1), testkit.WaitLimit)
		testkit.Must(t, err)
		var next struct {
			Message struct {
				Seq  uint64
				Data []byte
			}
		}
		testkit.Must(t, json.Unmarshal(reply.Data, &next))
		if seq = next.Message.Seq; seq == 0 {
			return texts
		}
		var stored status.Message
		testkit.Must(t, json.Unmarshal(next.Message.Data, &stored))
		texts = append(texts, stored.Text)
	}
}

func startAlone(t *testing.T, flags []string) *cluster {
	t.Helper()
	s := startStatuswire(t, flags...)
	return &cluster{Nodes: []*clusterNode{{statuswire: s, flags: flags}}}
}

// Their server denies the acknowledgements at first, so some statuses are certainly stored and delivered again.
func TestExternalStreamOutlastsDuplicateWindow(t *testing.T) {
	t.Parallel()
	all := map[*cluster]*queuedWork{}
	for size, retention := range map[int]jetstream.RetentionPolicy{1: jetstream.LimitsPolicy, 3: jetstream.WorkQueuePolicy} {
		theirs := startTheirStream(t, queueConfig(retention))
		theirs.crashAndPermit(t, `publish: { deny: "$JS.ACK.>" }`)
		var c *cluster
		if size == 1 {
			c = startAlone(t, theirs.flags(t, readQueue))
		} else {
			c = startCluster(t, size, theirs.flags(t, readQueue)...)
		}
		c.create(t, "c1")
		_, err := libraryOn(t, theirs.nc, "").StartRun(t.Context(), "c1", "r", broadcaster.RunOptions{Timeout: time.Hour})
		testkit.Must(t, err)
		work := &queuedWork{theirs: theirs}
		work.publish(t, 3000)
		testkit.Eventually(t, "some are stored", func() bool { return c.Nodes[0].lastSequence(t) > 500 })
		for _, n := range c.Nodes {
			n.Kill()
		}
		work.publish(t, 7000)
		theirs.publish(t, "queue.c1._run", `{"op":"end","run":"r","state":"completed"}`)
		theirs.crashAndPermit(t, `publish: ">"`)
		all[c] = work
	}
	time.Sleep(*streamDowntime) // no setting shortens the window
	for c, work := range all {
		for _, n := range c.Nodes {
			n.start(t)
		}
		c.awaitReady(t)
		work.wantStored(t, c.Nodes[0])
	}
}

func TestExternalStreamSurvivesFaultsInCluster(t *testing.T) {
	t.Parallel()
	theirs := startTheirStream(t, queueConfig(jetstream.LimitsPolicy))
	c := startCluster(t, 3, theirs.flags(t, readQueue)...)
	c.create(t, "c1")
	theirs.publish(t, "queue.c1._run", `{"op":"start","run":"r"}`)
	work := &queuedWork{theirs: theirs}
	for _, choose := range []func() *clusterNode{
		func() *clusterNode { return activeNode(t, c.Nodes) },
		func() *clusterNode { return c.leader(t, "STATUS") },
	} {
		victim := choose()
		work.publish(t, 1000)
		victim.Kill()
		theirs.awaitDrained(t)
		victim.restart(t)
	}
	stalled := activeNode(t, c.Nodes)
	work.publish(t, 1000)
	thaw := stalled.freeze(t)
	theirs.awaitDrained(t)
	thaw()
	work.publish(t, 1000)
	theirs.crashAndPermit(t, `publish: ">"`)
	theirs.publish(t, "queue.c1._run", `{"op":"end","run":"r","state":"completed"}`)
	work.wantStored(t, c.Nodes[0])
}

func TestDirectEndWaitsForDeltasInExternalStream(t *testing.T) {
	t.Parallel()
	theirs := startTheirStream(t, queueConfig(jetstream.WorkQueuePolicy))
	n := startAlone(t, theirs.flags(t, readQueue)).Nodes[0]
	n.run(t, "conversation", "create", "c1", "--owner", "alice")
	theirs.publish(t, "queue.c1._run", `{"op":"start","run":"r"}`)
	work := &queuedWork{theirs: theirs}
	work.publish(t, 5000)
	n.Kill()
	work.publish(t, 5000)
	n.restart(t)
	testkit.Eventually(t, "the end succeeds", func() bool {
		m, err := theirs.nc.Request("status.c1._run", []byte(`{"op":"end","run":"r","state":"completed"}`), testkit.WaitLimit)
		return err == nil && status.ErrorOf(m.Data) == nil
	})
	work.wantStored(t, n)
}

func TestRejectedMessagesInExternalStreamBlockNothing(t *testing.T) {
	t.Parallel()
	theirs := startTheirStream(t, jetstream.StreamConfig{Name: "STATUS", Subjects: []string{"status.>"}})
	advisories := subscribeAndFlush(t, theirs.nc, "$JS.EVENT.ADVISORY.CONSUMER.MSG_TERMINATED.>")
	s := theirs.link(t, "stream: STATUS")
	theirs.publish(t, "status.missing.info", `{"text":"x"}`)
	theirs.publish(t, "status.c1.info", `{"text":"first"}`, "", "{", `"run"`, `{"run":`)
	theirs.publish(t, "status.c1.nope", `{"text":"x"}`)
	theirs.publish(t, "status.c!.info", `{"text":"x"}`)
	theirs.publish(t, "status.c1._run", "nonsense", `{"op":"cancel","run":"r"}`)
	badDeltas := map[string]string{
		"large":      queuedDelta("large", strings.Repeat("x", 200_000)),
		"line-break": strings.Replace(queuedDelta("line-break", "B"), "B", "\n", 1),
		"not-utf8":   strings.Replace(queuedDelta("not-utf8", "B"), "B", "\xc3", 1),
	}
	for run, bad := range badDeltas {
		theirs.publish(t, "status.c1._run", `{"op":"start","run":"`+run+`"}`)
		theirs.publish(t, "status.c1.engine", queuedDelta(run, "A"), bad, queuedDelta(run, "C"))
		theirs.publish(t, "status.c1._run", `{"op":"end","run":"`+run+`","state":"completed"}`)
	}
	theirs.publish(t, "status.c1._run", `{"op":"start","run":"retried","attempt":2}`)
	theirs.publish(t, "status.c1.engine", queuedDelta("retried", "of the first attempt"))
	_, err := theirs.js.Publish(t.Context(), "status.c1.info", []byte(`{"text":"last"}`), jetstream.WithMsgID("a b"), jetstream.WithExpectLastSequence(27))
	testkit.Must(t, err)
	theirs.awaitDrained(t)

	if got := s.storedTexts(t, "info"); !slices.Equal(got, []string{"first", "last"}) {
		t.Errorf("stored: %q", got)
	}
	for id := range badDeltas {
		if run := s.storedRun(t, id); run.State != status.RunFailed || run.Parts["a"] != "A" || !strings.Contains(string(run.Error), "was rejected") {
			t.Errorf("run %s is %s (%s) with %q", id, run.State, run.Error, run.Parts["a"])
		}
	}
	if run := s.storedRun(t, "retried"); run.State != status.RunRunning {
		t.Errorf("an earlier attempt's delta left the run %s", run.State)
	}
	s.awaitLog(t, "subject=status.missing.info")
	if m, err := advisories.NextMsg(testkit.WaitLimit); err != nil || !strings.Contains(string(m.Data), "unknown conversation") {
		t.Errorf("the advisory: %v, %v", m, err)
	}
	wantMetrics(t, parseMetrics(t, metricsText(t, s)), map[string]float64{"statuswire_external_nats_dropped_total": 19})
}

func TestExternalStreamAndConsumerCanBeReplaced(t *testing.T) {
	t.Parallel()
	config := queueConfig(jetstream.LimitsPolicy)
	config.RePublish = &jetstream.RePublish{Source: "queue.>", Destination: "status.>"}
	theirs := startTheirStream(t, config)
	s := theirs.link(t, readQueue)
	s.awaitLog(t, "reading a stream")
	theirs.publish(t, "queue.c1.info", `{"text":"1"}`, `{"text":"2"}`)
	theirs.awaitDrained(t)
	newPublisher(t, s).publish("info", "direct")
	testkit.Must(t, s.Stop())

	testkit.Must(t, theirs.js.DeleteConsumer(t.Context(), "QUEUE", "statuswire"))
	_, err := theirs.js.CreateConsumer(t.Context(), "QUEUE", jetstream.ConsumerConfig{Durable: "statuswire", FilterSubject: "queue.c1.*"})
	testkit.Must(t, err)
	s = startStatuswireIn(t, s.DataDir, theirs.flags(t, readQueue)...)
	s.awaitLog(t, "it must have the filter queue.*.*")
	wantMetrics(t, parseMetrics(t, metricsText(t, s)), map[string]float64{"statuswire_external_nats_active": 0})
	testkit.Must(t, theirs.js.DeleteConsumer(t.Context(), "QUEUE", "statuswire"))
	theirs.awaitDrained(t)

	testkit.Must(t, theirs.js.DeleteStream(t.Context(), "QUEUE"))
	s.awaitLog(t, "it does not exist")
	config.Replicas = len(theirs.servers)
	theirs.create(t, config)
	theirs.publish(t, "queue.c1.info", `{"text":"sequence 1 again"}`)
	theirs.awaitDrained(t)
	if got := s.storedTexts(t, "info"); !slices.Equal(got, []string{"1", "2", "direct", "sequence 1 again"}) {
		t.Errorf("stored: %q", got)
	}
}

func TestBacklogOfExternalStreamIsNotSilence(t *testing.T) {
	t.Parallel()
	theirs := startTheirStream(t, queueConfig(jetstream.LimitsPolicy))
	s := theirs.link(t, readQueue)
	testkit.Must(t, s.Stop())
	theirs.publish(t, "queue.c1._run", `{"op":"start","run":"r","timeout":"100ms"}`, `{"op":"start","run":"silent","timeout":"100ms"}`)
	for i := range 1000 {
		theirs.publish(t, "queue.c1._run", fmt.Sprintf(`{"op":"start","run":"%d"}`, i), fmt.Sprintf(`{"op":"end","run":"%d","state":"completed"}`, i))
	}
	theirs.publish(t, "queue.c1._run", `{"op":"end","run":"r","state":"completed"}`)
	s = startStatuswireIn(t, s.DataDir, theirs.flags(t, readQueue)...)
	theirs.awaitDrained(t)
	if run := s.storedRun(t, "r"); run.State != status.RunCompleted {
		t.Errorf("the run is %s", run.State)
	}
	testkit.Eventually(t, "a silent run times out", func() bool { return s.storedRun(t, "silent").State == status.RunTimedOut })
}
