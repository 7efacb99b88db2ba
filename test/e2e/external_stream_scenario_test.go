//go:build e2e

package e2e

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/testutil/proxytest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

var streamSeed = flag.Uint64("stream-seed", 1, "seed of TestExternalStreamScenario")

// streamScenario publishes to a few conversations, and knows what each must have in the end.
type streamScenario struct {
	t         *testing.T
	random    *rand.Rand
	theirs    *theirStream
	directory *patchyDirectory
	link      *proxytest.Proxy
	ours      *clusterNode

	published int
	texts     map[string][]string // by conversation
	runs      []scenarioRun
	deleted   []scenarioRun
}

type scenarioRun struct{ conversation, id, text string }

var scenarioConversations = []string{"c1", "c2", "c3", "failing", "reused"}

// One id fails throughout. The other faults come in the seed's order, each while messages are on their way.
func TestExternalStreamScenario(t *testing.T) {
	t.Parallel()
	s := &streamScenario{t: t, random: rand.New(rand.NewPCG(*streamSeed, 0)), texts: map[string][]string{}}
	s.theirs = startTheirStream(t, queueConfig(jetstream.LimitsPolicy))
	s.directory = startPatchyDirectory(t)
	s.directory.failing.Store("failing", true)
	s.link = s.theirs.slowLink(t, 2_500_000)
	s.ours = startAlone(t, s.directory.flags(t, s.link.Address())).Nodes[0]
	s.ours.awaitLog(t, "reading a stream")

	faults := []struct {
		name   string
		inject func()
	}{
		{"a backlog of large statuses", s.publishBacklog},
		{"a deleted consumer", func() { s.theirs.deleteConsumer(t) }},
		{"a reused id", s.reuseID},
		{"a restore", s.restore},
		{"a crash", s.crash},
	}
	for _, i := range s.random.Perm(len(faults)) {
		t.Logf("-stream-seed %d: %s", *streamSeed, faults[i].name)
		s.publish()
		faults[i].inject()
	}
	s.publish()
	for _, c := range scenarioConversations {
		if c != "failing" {
			s.ours.awaitTexts(t, c, s.texts[c]...)
		}
	}
	s.ours.awaitTexts(t, "failing")

	s.theirs.deleteConsumer(t)
	s.directory.failing.Clear()
	s.publish()
	s.theirs.awaitDrained(t)
	s.verify()
}

func (s *streamScenario) publish() {
	for range 40 {
		c := scenarioConversations[s.random.IntN(len(scenarioConversations))]
		s.published++
		name := fmt.Sprint("n", s.published)
		if s.random.IntN(8) > 0 {
			s.publishTexts(c, numbered(name+"-", 1+s.random.IntN(5)))
			continue
		}
		deltas := numbered(name, 1+s.random.IntN(5))
		s.theirs.publishRun(s.t, c, name, deltas...)
		s.runs = append(s.runs, scenarioRun{c, name, strings.Join(deltas, "")})
	}
}

func (s *streamScenario) publishTexts(c string, texts []string) {
	s.theirs.publishTexts(s.t, c, texts...)
	s.texts[c] = append(s.texts[c], texts...)
}

// publishBacklog needs the link for longer than a delivery may stay unacknowledged.
func (s *streamScenario) publishBacklog() {
	s.publishTexts("c1", numbered(strings.Repeat("x", 20_000), 750))
}

func (s *streamScenario) reuseID() {
	s.directory.deleted.Store("reused", true)
	s.ours.run(s.t, "conversation", "delete", "reused")
	s.directory.deleted.Clear()
	service := connectAs(s.t, s.ours.statuswire, "service")
	testkit.Eventually(s.t, "the id exists again", func() bool {
		reply, err := service.Request("status.reused._run", []byte(`{"op":"list"}`), testkit.WaitLimit)
		return err == nil && status.ErrorOf(reply.Data) == nil
	})
	delete(s.texts, "reused")
	s.runs = slices.DeleteFunc(s.runs, func(r scenarioRun) bool {
		if r.conversation == "reused" {
			s.deleted = append(s.deleted, r)
		}
		return r.conversation == "reused"
	})
}

// restore takes its backup between runs, because a restore fails the open ones.
func (s *streamScenario) restore() {
	s.theirs.awaitDrained(s.t)
	s.publishTexts("c2", numbered("during the backup ", 500))
	file := s.ours.takeBackup(s.t)
	s.publish()
	s.theirs.awaitDrained(s.t)
	s.publishTexts("c2", numbered("during the restore "+strings.Repeat("x", 2000), 1000))
	s.ours.run(s.t, "restore", file, "--replace")
}

func (s *streamScenario) crash() {
	s.ours.Kill()
	s.ours.restart(s.t)
}

func (s *streamScenario) verify() {
	for _, c := range scenarioConversations {
		s.ours.awaitTexts(s.t, c, s.texts[c]...)
	}
	for _, r := range s.runs {
		s.ours.awaitEndedRun(s.t, r.conversation, r.id, status.RunCompleted, r.text)
	}
	service := connectAs(s.t, s.ours.statuswire, "service")
	for _, r := range s.deleted {
		if run := runOf(s.t, service, r.conversation, r.id); run.ID != "" {
			s.t.Errorf("the deleted run %s is back", r.id)
		}
	}
}
