package presence_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/delivery/presence"
	"github.com/statuswire/statuswire/status"
)

// settledCluster returns three nodes with the given number of conversations each.
func settledCluster(t *testing.T, conversations int) *simulation {
	w := newSimulation(t, 1, 3)
	for _, name := range w.names() {
		for i := range conversations {
			w.join(w.nodes[name], status.ConversationID(fmt.Sprint("c", i)), status.UserID(name), 1)
		}
	}
	w.run(time.Minute)
	return w
}

// wantOnlyHeartbeats runs the cluster for a minute.
func (w *simulation) wantOnlyHeartbeats() {
	w.t.Helper()
	w.sent, w.sentEntries = 0, 0
	w.run(time.Minute)
	if want := 12 * len(w.nodes); w.sent != want || w.sentEntries != 0 {
		w.t.Errorf("%d messages with %d entries, want %d with none", w.sent, w.sentEntries, want)
	}
	w.check(checkAllWatchers)
}

func TestIdleClusterSendsOnlyHeartbeats(t *testing.T) {
	t.Parallel()
	settledCluster(t, 1).wantOnlyHeartbeats()
	settledCluster(t, 1000).wantOnlyHeartbeats()
}

func TestChangesCauseNoSnapshot(t *testing.T) {
	t.Parallel()
	w := settledCluster(t, 100)
	w.sentEntries = 0
	w.join(w.nodes["n1"], "c1", "alice", 1)
	w.leave(w.nodes["n2"], connection{"c2", "n2", 1})
	w.run(time.Minute)
	if w.sentEntries != 2 {
		t.Errorf("%d entries were sent for two changes", w.sentEntries)
	}
	w.check(checkAllWatchers)
}

func TestNextHeartbeatRepairsLostDiff(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*simulation){
		"join":              func(w *simulation) { w.join(w.nodes["n1"], "c1", "alice", 1) },
		"second connection": func(w *simulation) { w.join(w.nodes["n1"], "c1", "n1", 2) },
		"leave":             func(w *simulation) { w.leave(w.nodes["n1"], connection{"c1", "n1", 1}) },
	} {
		t.Run(name, func(t *testing.T) {
			w := settledCluster(t, 10)
			agree := func() bool { return fmt.Sprint(w.nodes["n1"].List("c1")) == fmt.Sprint(w.nodes["n2"].List("c1")) }
			w.partitioned[pair("n1", "n2")] = true
			change(w)
			w.run(6 * time.Second)
			if agree() {
				t.Fatal("the diff was not lost")
			}
			clear(w.partitioned)
			w.run(5300 * time.Millisecond)
			if !agree() {
				t.Error("the lists still differ")
			}
			w.run(time.Minute)
			w.wantOnlyHeartbeats()
		})
	}
}

func FuzzHeaders(f *testing.F) {
	f.Add("0", "")
	f.Add("18446744073709551615", "1")
	f.Add("-1", "x")
	f.Fuzz(func(t *testing.T, checksum, resync string) {
		now, n := time.Unix(1, 0), presence.NewNode("n0", 1, presence.Options{})
		n.Start(now)
		_ = n.Receive(now, presence.Packet{
			Subject: "presence.node.snapshot", Data: []byte(`{"node":"n1","incarnation":2}`),
			Header: nats.Header{"Presence-Checksum": {checksum}, "Presence-Resync": {resync}},
		})
		out, _ := n.Step(now)
		for _, p := range out {
			if err := presence.NewNode("n1", 2, presence.Options{}).Receive(now, p); err != nil {
				t.Error(err)
			}
		}
	})
}
