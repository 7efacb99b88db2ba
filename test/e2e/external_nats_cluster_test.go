//go:build e2e

package e2e

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

var linkSeed = flag.Uint64("link.seed", 1, "seed of the workload and the victims in TestLinkedClustersSurviveNodeLoss")

// linkState returns the state of the node's connection to the external NATS, and the server.
func (n *clusterNode) linkState(t *testing.T) (state, server string) {
	t.Helper()
	for line := range strings.Lines(n.run(t, "node", "list", "--json")) {
		var listed struct {
			Node string
			Link struct{ State, Server string } `json:"external_nats"`
		}
		testkit.Must(t, json.Unmarshal([]byte(line), &listed))
		if listed.Node == n.Name {
			return listed.Link.State, listed.Link.Server
		}
	}
	return "", ""
}

// activeNode waits until one of the nodes subscribes to the external NATS.
func activeNode(t *testing.T, nodes []*clusterNode) (active *clusterNode) {
	t.Helper()
	testkit.Eventually(t, "a node is active", func() bool {
		for _, active = range nodes {
			if parseMetrics(t, metricsText(t, active.statuswire))["statuswire_external_nats_active"] == 1 {
				return true
			}
		}
		return false
	})
	return active
}

// storedTexts returns the texts of a category of c1, in the order of the stream.
func (s *statuswire) storedTexts(t *testing.T, category string) (texts []string) {
	t.Helper()
	for line := range strings.Lines(s.run(t, "tail", "c1", "--last", "10000", "--no-follow", "--json")) {
		var stored struct{ Category, Text string }
		testkit.Must(t, json.Unmarshal([]byte(line), &stored))
		if stored.Category == category {
			texts = append(texts, stored.Text)
		}
	}
	return texts
}

// linkWorkers streams runs through the other system until stop is called.
type linkWorkers struct {
	stopped atomic.Bool
	group   sync.WaitGroup

	mu        sync.Mutex
	completed map[string]string // the text of each run
	counts    []int             // by worker
}

func startLinkWorkers(t *testing.T, theirs []*theirServer) *linkWorkers {
	w := &linkWorkers{completed: map[string]string{}, counts: make([]int, len(theirs))}
	for i := range theirs {
		nc := connectToTheirs(t, urlsOf(theirs[i]))
		publisher, err := broadcaster.NewPublisher(nc, broadcaster.PublisherOptions{Timeout: 90 * time.Second})
		testkit.Must(t, err)
		random := rand.New(rand.NewPCG(*linkSeed, uint64(i)))
		w.group.Go(func() {
			for number := 0; !w.stopped.Load(); number++ {
				id := fmt.Sprintf("w%d-%d", i, number)
				text, err := streamRandomRun(t, publisher, id, random)
				if err != nil {
					t.Errorf("run %s: %v", id, err)
					return
				}
				w.mu.Lock()
				w.completed[id] = text
				w.counts[i]++
				w.mu.Unlock()
			}
		})
	}
	t.Cleanup(w.stop)
	return w
}

func streamRandomRun(t *testing.T, p *broadcaster.Publisher, id string, random *rand.Rand) (string, error) {
	run, err := p.StartRun(t.Context(), "c1", id, broadcaster.RunOptions{})
	if err != nil {
		return "", err
	}
	var text strings.Builder
	part := io.MultiWriter(&text, run.Part("a"))
	for i := 5 + random.IntN(20); i > 0 && err == nil; i-- {
		_, err = io.WriteString(part, []string{"Hello ", "Hello ", "é😀", "\n", fmt.Sprint(i)}[random.IntN(5)])
		time.Sleep(time.Duration(random.IntN(20)) * time.Millisecond)
	}
	return text.String(), errors.Join(err, run.End(t.Context(), nil, err))
}

// awaitProgress waits until every worker has completed a whole run more.
func (w *linkWorkers) awaitProgress(t *testing.T) {
	t.Helper()
	for i := range w.counts {
		count := func() int {
			w.mu.Lock()
			defer w.mu.Unlock()
			return w.counts[i]
		}
		before := count()
		testkit.Eventually(t, fmt.Sprint("worker ", i, " completes runs"), func() bool { return count() >= before+2 || t.Failed() })
	}
}

func (w *linkWorkers) stop() {
	w.stopped.Store(true)
	w.group.Wait()
}

// wantOnceInOrder publishes statuses without ids and without waiting, and returns how many the
// stream then has. Only one that was not acknowledged may be missing, as after an election.
func wantOnceInOrder(t *testing.T, nc *nats.Conn, n *clusterNode, category string) int {
	t.Helper()
	inbox := nc.NewInbox() + "."
	acks := subscribeAndFlush(t, nc, inbox+"*")
	publisher, err := broadcaster.NewPublisher(nc, broadcaster.PublisherOptions{Timeout: 90 * time.Second})
	testkit.Must(t, err)
	var sent, acknowledged []string
	testkit.Eventually(t, "300 statuses are acknowledged", func() bool {
		for range 300 {
			text := fmt.Sprintf("%06d", len(sent))
			sent = append(sent, text)
			testkit.Must(t, nc.PublishRequest("status.c1."+category, inbox+text, fmt.Appendf(nil, `{"text":%q}`, text)))
		}
		_, err = publisher.Publish(t.Context(), "c1", status.Message{Category: "engine", Text: "after the burst"})
		testkit.Must(t, err)
		for m, err := acks.NextMsg(time.Second); err == nil || errors.Is(err, nats.ErrNoResponders); m, err = acks.NextMsg(time.Second) {
			if err == nil && status.ErrorOf(m.Data) == nil {
				acknowledged = append(acknowledged, strings.TrimPrefix(m.Subject, inbox))
			}
		}
		return len(acknowledged) >= 300
	})
	var stored []string
	testkit.Eventually(t, n.Name+" has every acknowledged status", func() bool {
		stored = n.storedTexts(t, category)
		return !slices.ContainsFunc(acknowledged, func(text string) bool { return !slices.Contains(stored, text) })
	})
	if !slices.IsSorted(stored) || len(slices.Compact(slices.Clone(stored))) != len(stored) {
		t.Errorf("the statuses are not stored once and in order: %v", stored)
	}
	return len(stored)
}

func TestLinkedClustersSurviveNodeLoss(t *testing.T) {
	t.Parallel()
	theirs := startTheirCluster(t, "")
	c := startCluster(t, 3, externalNATSFlags(t, urlsOf(theirs...), "")...)
	c.create(t, "c1")
	service := connectToTheirs(t, urlsOf(theirs...))
	awaitLink(t, service)
	wantOnceInOrder(t, service, c.Nodes[0], "info")

	workers := startLinkWorkers(t, theirs)
	workers.awaitProgress(t)
	running := c.Nodes
	faults := []func(){
		func() {
			victim := activeNode(t, running)
			t.Logf("seed %d: killing %s", *linkSeed, victim.Name)
			victim.Kill()
			running = c.others(victim)
		},
		func() {
			_, server := activeNode(t, running).linkState(t)
			for _, victim := range theirs {
				if victim.Address == server {
					t.Logf("seed %d: killing their server %s", *linkSeed, server)
					victim.kill()
					return
				}
			}
			t.Fatalf("the active node is connected to %q", server)
		},
	}
	random := rand.New(rand.NewPCG(*linkSeed, 99))
	for _, i := range random.Perm(len(faults)) {
		time.Sleep(time.Duration(random.IntN(200)) * time.Millisecond) // anywhere in a run
		faults[i]()
		workers.awaitProgress(t)
	}
	workers.stop()

	token, err := keys.ReadToken(keys.Dir(running[0].DataDir), "service")
	testkit.Must(t, err)
	reader := httpPublisher{running[0].statuswire, token, "c1"}
	for id, text := range workers.completed {
		if run := reader.mustRun(t, "GET", id, ""); run.State != status.RunCompleted || run.Parts["a"] != text {
			t.Errorf("run %s is %s with the text %q, want %q", id, run.State, run.Parts["a"], text)
		}
	}
	wantOnceInOrder(t, service, running[1], "tool")
}

// A stalled node's subscription stays on the other system, and receives what its successor stores.
func TestStalledNodeStoresNothingFromExternalNATSTwice(t *testing.T) {
	t.Parallel()
	theirs := startTheirServer(t, "")
	c := startCluster(t, 3, externalNATSFlags(t, urlsOf(theirs), "")...)
	c.create(t, "c1")
	service := connectToTheirs(t, urlsOf(theirs))
	stalled := activeNode(t, c.Nodes)
	thaw := stalled.freeze(t)
	successor := activeNode(t, c.others(stalled))
	publisher, err := broadcaster.NewPublisher(service, broadcaster.PublisherOptions{Timeout: 90 * time.Second})
	testkit.Must(t, err)
	_, err = publisher.Publish(t.Context(), "c1", status.Message{Category: "engine", Text: "the stream has a leader"})
	testkit.Must(t, err)
	stored := wantOnceInOrder(t, service, successor, "info")

	thaw()
	stalled.awaitLog(t, "no longer receiving statuses from the external NATS")

	// A stopping node hands over, and the last node to take part is the one that was stalled.
	testkit.Must(t, successor.Stop())
	running := c.others(successor)
	activeNode(t, running)
	_, err = publisher.Publish(t.Context(), "c1", status.Message{Category: "engine", Text: "after the handover"})
	testkit.Must(t, err)
	if got := running[0].storedTexts(t, "info"); len(got) != stored {
		t.Errorf("%d statuses are stored, want %d", len(got), stored)
	}
}

// A frozen server closes no connection, so only pings find it.
func TestLinkMovesOffFrozenExternalServer(t *testing.T) {
	t.Parallel()
	theirs := startTheirCluster(t, "")
	s := &clusterNode{Name: "statuswire", statuswire: startStatuswire(t, externalNATSFlags(t, urlsOf(theirs[0]), "")...)}
	awaitLink(t, connectToTheirs(t, urlsOf(theirs[1]))) // so the servers know each other
	(&clusterNode{statuswire: &statuswire{cmd: theirs[0].cmd}}).freeze(t)
	testkit.Eventually(t, "the link uses a server that it has discovered", func() bool {
		state, server := s.linkState(t)
		return state == "active" && server != theirs[0].Address
	})
	awaitLink(t, connectToTheirs(t, urlsOf(theirs[2])))
}
