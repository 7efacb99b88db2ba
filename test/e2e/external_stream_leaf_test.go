//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// documentedPermissions are those in the manual, for a stream in the domain hub.
const documentedPermissions = `subscribe: ["status.*.*", "_INBOX.statuswire.>"], allow_responses: true, publish: [
	"$JS.hub.API.STREAM.NAMES", "$JS.hub.API.STREAM.INFO.QUEUE", "$JS.hub.API.STREAM.MSG.GET.QUEUE",
	"$JS.hub.API.CONSUMER.INFO.QUEUE.statuswire", "$JS.hub.API.CONSUMER.CREATE.QUEUE.statuswire.>",
	"$JS.hub.API.CONSUMER.MSG.NEXT.QUEUE.statuswire", "$JS.ACK.QUEUE.statuswire.>", "$JS.ACK.*.*.QUEUE.statuswire.>"]`

// largeText fits into the default max_payload, but not in base64.
var largeText = strings.Repeat("x", 900_000)

// hubAndLeaf has the stream and the services on the hub. Statuswire connects to the leaf.
type hubAndLeaf struct {
	*theirStream
	leaf      *theirServer
	directory *patchyDirectory
	ours      *clusterNode
}

func startHubAndLeaf(t *testing.T, replicas int) *hubAndLeaf {
	t.Helper()
	h := &hubAndLeaf{theirStream: newTheirStream(t, "QUEUE", replicas), directory: startPatchyDirectory(t)}
	var leafAddress string
	for i := range replicas {
		leafAddress = freeAddress(t)
		conf := fmt.Sprintf("jetstream { store_dir: %q, domain: hub }\nleafnodes { listen: %q }\n", t.TempDir(), leafAddress)
		h.theirServer = startTheirServer(t, conf+h.clusterConfOf(i))
	}
	h.leaf = startTheirServer(t, fmt.Sprintf("server_name: leaf\njetstream { store_dir: %q, domain: leaf }\nleafnodes { remotes: [{ url: \"nats://%s\" }] }\n%s",
		t.TempDir(), leafAddress, theirUsers(documentedPermissions)))
	h.connect(t)
	h.create(t, jetstream.StreamConfig{Name: "QUEUE", Subjects: []string{"queue.*.*", "other"}, Replicas: replicas})
	h.ours = startAlone(t, h.directory.flagsWith(t, h.leaf.Address, readQueue+", jetstream_domain: hub")).Nodes[0]
	h.ours.awaitLog(t, "reading a stream")
	awaitLink(t, h.nc)
	return h
}

// await fails as soon as the leaf has lost its hub, or Statuswire lacks a permission.
func (h *hubAndLeaf) await(t *testing.T, what string, condition func() bool) {
	t.Helper()
	testkit.Eventually(t, what, func() bool {
		isMet := condition()
		if log := h.leaf.log.String(); strings.Contains(log, "maximum payload exceeded") || strings.Contains(log, "Violation") {
			t.Fatalf("until %s, the leaf has logged an error", what)
		}
		return isMet
	})
}

func (h *hubAndLeaf) requestDirectly(t *testing.T, c, body string) {
	t.Helper()
	h.await(t, body+" succeeds", func() bool {
		reply, err := h.nc.Request("status."+c+"._run", []byte(body), 5*time.Second)
		return err == nil && status.ErrorOf(reply.Data) == nil
	})
}

func (h *hubAndLeaf) awaitMetric(t *testing.T, name string, isRight func(float64) bool) {
	t.Helper()
	h.await(t, name+" is right", func() bool { return isRight(parseMetrics(t, metricsText(t, h.ours.statuswire))[name]) })
}

func TestDirectRequestAfterLargeMessageKeepsLeafNode(t *testing.T) {
	t.Parallel()
	h := startHubAndLeaf(t, 1)
	for run, lastSubject := range map[string]string{"own": "queue.c1.info", "foreign": "other"} {
		h.publish(t, "queue.c1._run", `{"op":"start","run":"`+run+`"}`)
		h.publish(t, "queue.c1.engine", slices.Repeat([]string{queuedDelta(run, "A")}, 100)...)
		h.publishTexts(t, "c1", largeText)
		h.publish(t, lastSubject, largeText)
		h.requestDirectly(t, "c1", `{"op":"end","run":"`+run+`","state":"completed"}`)
		h.ours.awaitEndedRun(t, "c1", run, status.RunCompleted, strings.Repeat("A", 100))
	}

	h.deleteConsumer(t) // the bookmark's message is large
	h.publishTexts(t, "c1", "after")
	h.requestDirectly(t, "c1", `{"op":"list"}`)
	h.ours.awaitTexts(t, "c1", "after")
}

// The stream's last message has another subject, and a large one can arrive at any step of a request.
func TestDirectRequestsAmongLargeMessagesKeepLeafNode(t *testing.T) {
	t.Parallel()
	for _, replicas := range []int{1, 3} {
		t.Run(fmt.Sprint(replicas, " replicas"), func(t *testing.T) {
			h := startHubAndLeaf(t, replicas)
			fetches, err := h.nc.SubscribeSync("$JS.*.API.STREAM.MSG.GET.>")
			testkit.Must(t, err)
			mapped, err := h.nc.SubscribeSync("$JS.API.STREAM.MSG.GET.>")
			testkit.Must(t, err)
			ctx, stop := context.WithCancel(t.Context())
			var workers sync.WaitGroup
			defer workers.Wait()
			defer stop()
			for range 4 {
				workers.Go(func() {
					for ctx.Err() == nil {
						_, _ = h.nc.RequestWithContext(ctx, "status.c1._run", []byte(`{"op":"list"}`))
					}
				})
			}
			for _, run := range numbered("r", 5) {
				h.publish(t, "queue.c1._run", `{"op":"start","run":"`+run+`"}`)
				h.publishTexts(t, "c1", largeText)
				h.publish(t, "queue.c1.engine", queuedDelta(run, "A"))
				h.publish(t, "other", "x")
				h.requestDirectly(t, "c1", `{"op":"end","run":"`+run+`","state":"completed"}`)
				h.ours.awaitEndedRun(t, "c1", run, status.RunCompleted, "A")
			}
			for _, sub := range []*nats.Subscription{fetches, mapped} {
				if count, _, _ := sub.Pending(); count > 0 {
					t.Errorf("%d requests have fetched a message of unknown size", count)
				}
			}
		})
	}
}

func TestLargeMessageInPausedExternalStreamKeepsLeafNode(t *testing.T) {
	t.Parallel()
	h := startHubAndLeaf(t, 1)
	_, err := h.js.PauseConsumer(t.Context(), "QUEUE", "statuswire", time.Now().Add(time.Hour))
	testkit.Must(t, err)
	h.publishTexts(t, "c1", largeText)
	h.publish(t, "queue.c1.engine", queuedDelta("queued", "A"))
	h.publishTexts(t, "c1", largeText)
	h.awaitMetric(t, lagMetric, func(v float64) bool { return v > 3 })

	h.ours.startRunDirectly(t, "c1", "queued", "100ms")
	h.requestDirectly(t, "c2", `{"op":"start","run":"silent","timeout":"500ms"}`)
	h.ours.awaitEndedRun(t, "c2", "silent", status.RunTimedOut, "")
	if reply, err := h.nc.Request("status.c1._run", []byte(`{"op":"list"}`), testkit.WaitLimit); err != nil || status.ErrorOf(reply.Data) == nil {
		t.Fatalf("a direct request has overtaken the stream: %v, %v", reply, err)
	}
	h.publish(t, "queue.c1._run", `{"op":"end","run":"queued","state":"completed"}`)
	_, err = h.js.ResumeConsumer(t.Context(), "QUEUE", "statuswire")
	testkit.Must(t, err)
	h.ours.awaitEndedRun(t, "c1", "queued", status.RunCompleted, "A")
	h.awaitMetric(t, lagMetric, func(v float64) bool { return v == 0 })
}

func TestLargeMessageOfWaitingConversationKeepsLeafNode(t *testing.T) {
	t.Parallel()
	h := startHubAndLeaf(t, 1)
	h.directory.failing.Store("bad", true)
	h.publishTexts(t, "bad", largeText, "first")
	h.publish(t, "queue.bad._run", `{"op":"start","run":"unrelated"}`, `{"op":"start","run":"unended"}`)
	h.publishRun(t, "bad", "cut", "A", largeText, "C")
	h.publish(t, "queue.bad._run", `{"op":"end","run":"unended","state":"failed","error":"`+largeText+`"}`)
	for _, text := range numbered("", 10) {
		h.publishTexts(t, "bad", largeText, text)
	}
	_, err := h.js.PublishMsg(t.Context(), &nats.Msg{Subject: "queue.bad.info", Header: nats.Header{"Statuswire-Direct": {"1"}}, Data: []byte(largeText)})
	testkit.Must(t, err)
	h.publish(t, "queue.bad.engine", queuedDelta("unrelated", "A"))
	h.publish(t, "queue.bad._run", `{"op":"end","run":"unrelated","state":"completed"}`)
	h.publishTexts(t, "bad", largeText, largeText)
	h.awaitDrained(t)
	h.ours.awaitLog(t, "status has 900011 bytes, at most 65536 are allowed")
	h.ours.Kill()
	h.ours.restart(t)
	h.awaitMetric(t, waitingMetric, func(v float64) bool { return v == 1 })

	h.directory.failing.Clear()
	h.awaitMetric(t, waitingMetric, func(v float64) bool { return v == 0 })
	h.ours.awaitTexts(t, "bad", append([]string{"first"}, numbered("", 10)...)...)
	h.ours.awaitEndedRun(t, "bad", "unrelated", status.RunCompleted, "A")
	h.ours.awaitEndedRun(t, "bad", "unended", status.RunFailed, "")
	h.ours.awaitEndedRun(t, "bad", "cut", status.RunFailed, "A")
	if run := runOf(t, connectAs(t, h.ours.statuswire, "service"), "bad", "cut"); !strings.Contains(string(run.Error), "at most 65536 are allowed") {
		t.Errorf("the run has failed with %s", run.Error)
	}
}

func TestDiscardedMessageBeforeLargeOneKeepsLeafNode(t *testing.T) {
	t.Parallel()
	h := startHubAndLeaf(t, 1)
	h.directory.failing.Store("bad", true)
	h.publishTexts(t, "bad", "discarded", largeText, "kept")
	h.awaitDrained(t)
	stream, err := h.js.Stream(t.Context(), "QUEUE")
	testkit.Must(t, err)
	testkit.Must(t, stream.DeleteMsg(t.Context(), 1))

	h.directory.failing.Clear()
	h.awaitMetric(t, waitingMetric, func(v float64) bool { return v == 0 })
	h.ours.awaitTexts(t, "bad", "kept")
	h.ours.awaitLog(t, "were lost while they waited")
}

// A replicated consumer's position moves past other subjects, so that it is ahead of the bookmark.
func TestRestartBeforeLargeMessageInReplicatedExternalStreamKeepsLeafNode(t *testing.T) {
	t.Parallel()
	h := startHubAndLeaf(t, 3)
	h.publishTexts(t, "c1", "before")
	h.awaitDrained(t)
	h.publish(t, "other", "1", "2")
	h.await(t, "the consumer passes the other subject", func() bool {
		info := h.consumerInfo(t)
		return info != nil && info.Delivered.Stream > 1
	})
	testkit.Must(t, h.ours.Stop())
	h.await(t, "the last pull ends", func() bool {
		info := h.consumerInfo(t)
		return info != nil && info.NumWaiting == 0
	})
	h.publishTexts(t, "c1", largeText, "after")
	h.ours.restart(t)
	h.requestDirectly(t, "c1", `{"op":"list"}`)
	h.ours.awaitTexts(t, "c1", "before", "after")
}

// The guide recommends a max_msg_size of 700KB.
func TestRestoreWithinRecommendedSizeKeepsLeafNode(t *testing.T) {
	t.Parallel()
	h := startHubAndLeaf(t, 1)
	h.publishTexts(t, "c1", "saved")
	h.awaitDrained(t)
	file := h.ours.takeBackup(t)
	h.publishTexts(t, "c1", largeText[:700<<10], "not saved")
	h.awaitDrained(t)
	h.ours.run(t, "restore", file, "--replace")
	h.ours.awaitTexts(t, "c1", "saved", "not saved")
	h.requestDirectly(t, "c1", `{"op":"list"}`)
}

// The guide's remedy for a stream without that limit.
func TestRestoreBehindLeafNodeEndsWithNewConsumer(t *testing.T) {
	t.Parallel()
	h := startHubAndLeaf(t, 1)
	h.publishTexts(t, "c1", "saved")
	h.awaitDrained(t)
	file := h.ours.takeBackup(t)
	h.publishTexts(t, "c1", largeText, "not saved")
	h.awaitDrained(t)
	h.ours.run(t, "restore", file, "--replace")
	h.ours.awaitLog(t, "reading the external stream again")
	h.deleteConsumer(t)
	h.ours.awaitTexts(t, "c1", "saved", "not saved")
}
