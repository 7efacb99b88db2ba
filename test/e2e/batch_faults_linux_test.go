//go:build e2e

package e2e

import (
	"maps"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/test/internal/answertest"
)

// batchedAnswers are answers that reach one node in batches, over NATS and HTTP, and a plain subscriber.
type batchedAnswers struct {
	t       *testing.T
	service httpPublisher
	workers []*answertest.Worker
	viewer  *follower
	random  *rand.Rand
}

func startBatchedAnswers(t *testing.T, s *statuswire, seed uint64) *batchedAnswers {
	b := &batchedAnswers{t: t, service: newHTTPPublisher(t, s, "c1"), random: rand.New(rand.NewPCG(seed, 0))}
	b.viewer = startFollower(t, s, s.WS, "nats.ws", tabID, "status.c1.engine")
	b.addWorkers(s, "first")
	return b
}

func (b *batchedAnswers) addWorkers(s *statuswire, name string) {
	connect := func(opts ...nats.Option) *nats.Conn { return connectAs(b.t, s, "service", opts...) }
	b.workers = append(b.workers,
		answertest.OverNATS(b.t, name+"-nats", b.random.Uint64(), connect),
		answertest.OverHTTP(b.t, name+"-http", b.random.Uint64(), s.HTTP, b.service.token))
}

// awaitNextFault returns just after a batch has left.
func (b *batchedAnswers) awaitNextFault() {
	for _, w := range b.workers {
		w.AwaitBatches()
	}
	w := b.workers[b.random.IntN(len(b.workers))]
	sent := w.Batches()
	for deadline := time.Now().Add(testkit.WaitLimit); w.Batches() == sent && time.Now().Before(deadline); {
		time.Sleep(50 * time.Microsecond)
	}
	time.Sleep(time.Duration(b.random.IntN(800)) * time.Microsecond)
}

// finish checks the text of the runs, and the text that the subscriber gets by joining the deltas. others has
// the text of any further runs.
func (b *batchedAnswers) finish(others map[string]string) {
	want := map[string]string{}
	maps.Copy(want, others)
	for _, w := range b.workers {
		w.AwaitBatches()
		maps.Copy(want, w.Finish())
	}
	b.service.wantPostCode(b.t, 200, `{"category":"engine","text":"end"}`)
	want["end"] = "end"
	joined := map[string]string{}
	var last uint64
	for _, event := range b.viewer.waitForStatus("end") {
		if event.Sequence > last { // after a kill, the last statuses may repeat with their sequences
			last = event.Sequence
			joined[answertest.RunOf(event.Text)] += event.Text
		}
	}
	for run, text := range want {
		if joined[run] != text {
			b.t.Errorf("for run %s, the subscriber has\n%q, want\n%q", run, joined[run], text)
		}
	}
}

func TestBatchedAnswersSurviveKills(t *testing.T) {
	t.Parallel()
	addresses := []string{"--http", freeAddress(t), "--nats-listen", freeAddress(t)}
	s := startStatuswire(t, addresses...)
	answers := startBatchedAnswers(t, s, 1)
	for range 5 {
		answers.awaitNextFault()
		s.Kill()
		s = startStatuswireIn(t, s.DataDir, addresses...)
	}
	answers.finish(nil)
}

func TestBatchedAnswersSurviveElection(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	leader := c.leader(t, "STATUS")
	answers := startBatchedAnswers(t, c.others(leader)[0].statuswire, 2)
	leader.awaitConversation(t, "c1")
	answers.addWorkers(leader.statuswire, "leader")
	answers.awaitNextFault()
	leader.Kill()
	answers.workers[0].AwaitBatches()
	leader.restart(t)
	answers.finish(nil)
}

func TestBatchedAnswersSurviveFullDisk(t *testing.T) {
	t.Parallel()
	s := startOnSmallDisk(t, 16)
	answers := startBatchedAnswers(t, s, 3)
	answers.awaitNextFault()
	free := s.fillDisk(t)
	s.waitForBody(t, "/readyz", "no space left on device")
	free()
	answers.finish(nil)
}

func TestBatchedAnswersEndWithTheirKey(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t)
	answers := startBatchedAnswers(t, s, 4)
	// The key's limit lets the server tell its single statuses from those of the other workers.
	s.run(t, "key", "create", "agent", "--role", "service", "--conversation", "c1")
	revoked := map[string]*answertest.Worker{
		"web": answertest.OverHTTP(t, "web", 5, s.HTTP, answers.service.withKey(t, "web").token),
		"agent": answertest.OverNATS(t, "agent", 6, func(opts ...nats.Option) *nats.Conn {
			nc, _ := connectNamed(t, s, "agent", append(opts, nats.NoReconnect())...)
			return nc
		}),
	}
	stored := map[string]string{}
	for key, w := range revoked {
		w.AwaitBatches()
		s.run(t, "key", "revoke", key)
		testkit.Eventually(t, "the worker gets an error", func() bool { return w.Flush() != nil })
		for run, written := range w.Stop() {
			stored[run] = answers.service.mustRun(t, "GET", run, "").Parts[answertest.Part]
			if stored[run] == "" || !strings.HasPrefix(written, stored[run]) {
				t.Errorf("run %s has\n%q, want a beginning of\n%q", run, stored[run], written)
			}
		}
	}
	answers.finish(stored)
}
