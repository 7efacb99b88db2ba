package checkpoint_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/checkpoint"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
)

// visit is a connection that begins with the history before a sequence. It then acknowledges another
// sequence, unless that is 0.
type visit struct{ began, acknowledged uint64 }

func (v visit) make(node *checkpoint.Store) {
	h := node.Open(tabKey)
	start := checkpoint.Checkpoint{Place: streampos.Position{After: v.began}, Subscriptions: 1, AtHistoryStart: true}
	h.Set(map[string]checkpoint.Checkpoint{engineSubject(1): start})
	if v.acknowledged != 0 {
		setSequence(h, engineSubject(1), v.acknowledged)
	}
	h.Close()
}

// A page connects to n1 and to n2 while they are partitioned, so it begins with the history twice. The
// two visits could also be those of two tabs, so a dropped position needs the marked history.
func TestPageGetsNoOlderStatusesAfterPartition(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		n1, n2         visit
		want           uint64
		atHistoryStart bool
	}{
		"the isolated node sent nothing":       {visit{100, 0}, visit{500, 600}, 600, true},
		"the isolated node sent its history":   {visit{100, 110}, visit{500, 600}, 600, true},
		"neither history is acknowledged":      {visit{100, 0}, visit{500, 0}, 500, true},
		"the later history is partly received": {visit{100, 0}, visit{500, 450}, 500, true},
		"two tabs have received side by side":  {visit{100, 550}, visit{500, 600}, 550, false},
	} {
		for _, node := range []string{"n1", "n2", "n3"} {
			t.Run(name+"/"+node, func(t *testing.T) {
				nodes := threeNodes(t)
				c.n1.make(nodes["n1"])
				c.n2.make(nodes["n2"])
				nodes.Write("n1")
				nodes.Write("n2")
				got, _ := nodes[node].Open(tabKey).Take(engineSubject(1))
				if got.Place.After != c.want || got.AtHistoryStart != c.atHistoryStart {
					t.Errorf("resumes from %+v, want %d", got, c.want)
				}
			})
		}
	}
}

func TestLateReportIsOutdatedAfterSeveralReconnects(t *testing.T) {
	t.Parallel()
	nodes := threeNodes(t)
	visit{100, 0}.make(nodes["n1"])
	visit{500, 600}.make(nodes["n2"])
	h := nodes["n2"].Open(tabKey)
	wantResumesFrom(t, h, engineSubject(1), 600)
	closeAt(h, 700)
	nodes.Write("n1")
	wantResumesFrom(t, nodes["n2"].Open(tabKey), engineSubject(1), 700)
}

func TestOutdatedCheckpointOfLostNodeIsNotAdopted(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		nodes := threeNodes(t)
		visit{100, 0}.make(nodes["n1"])
		visit{500, 600}.make(nodes["n2"])
		nodes.Write("n1")
		delete(nodes, "n1")
		time.Sleep(time.Hour)
		nodes.Write("n2")
		wantResumesFrom(t, nodes["n2"].Open(tabKey), engineSubject(1), 600)
	})
}

// Each start has its own epoch, and keeps the positions of the earlier ones valid.
func TestCheckpointIsOutdatedAcrossStarts(t *testing.T) {
	t.Parallel()
	nodes := threeNodes(t)
	set := func(h *checkpoint.Holder, epoch string, after uint64, atStart bool) {
		place := streampos.Position{Epoch: epoch, After: after}
		h.Set(map[string]checkpoint.Checkpoint{engineSubject(1): {Place: place, Subscriptions: 1, AtHistoryStart: atStart}})
	}
	set(nodes["n1"].Open(tabKey), "a", 100, true)
	moved := nodes["n2"].Open(tabKey)
	set(moved, "a", 500, true)
	set(moved, "b", 600, false)
	nodes.Write("n1")
	nodes.Write("n2")
	wantResumesFrom(t, nodes["n3"].Open(tabKey), engineSubject(1), 600)
}
