//go:build integration

package quorum_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/cluster/quorum"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// testWatcher is a Watcher with channels that record its callbacks.
type testWatcher struct {
	*quorum.Watcher
	lost    chan time.Time
	elected chan struct{}
}

func startWatcher(t *testing.T, e *engine.Engine) testWatcher {
	t.Helper()
	w := testWatcher{lost: make(chan time.Time, 8), elected: make(chan struct{}, 64)}
	w.Watcher = quorum.New(engine.StreamStatus, quorum.Options{
		OnLost:    func(until time.Time) { w.lost <- until },
		OnElected: func() { w.elected <- struct{}{} },
		Missing:   e.Missing,
	})
	if err := w.Start(enginetest.Connect(t, e, natsconf.ComponentFanout)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { w.Stop(t.Context()) })
	return w
}

// waitForErr waits until the Watcher's error contains text, or until there is no error if text
// is empty.
func (w testWatcher) waitForErr(t *testing.T, label, text string) {
	t.Helper()
	for deadline := time.Now().Add(testkit.WaitLimit); ; time.Sleep(20 * time.Millisecond) {
		err := w.Err()
		if text == "" && err == nil || text != "" && strings.Contains(fmt.Sprint(err), text) {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("%s: %v, want %q", label, err, text)
		}
	}
}

func leaderIndex(t *testing.T, e *engine.Engine) (i int) {
	t.Helper()
	js, err := jetstream.New(enginetest.Connect(t, e, natsconf.ComponentStreams), jetstream.WithDefaultTimeout(testkit.WaitLimit))
	if err != nil {
		t.Fatal(err)
	}
	s, err := js.Stream(t.Context(), engine.StreamStatus)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := fmt.Sscanf(s.CachedInfo().Cluster.Leader, "n%d", &i); err != nil {
		t.Fatal(err)
	}
	return i
}

func TestWatcherReportsQuorumLossAndRecovery(t *testing.T) {
	options := enginetest.Cluster(t, 1)
	engines := enginetest.StartAll(t, options)
	first := leaderIndex(t, engines[3])
	left, second := (first+1)%3, (first+2)%3
	watches := map[string]testWatcher{"a data node": startWatcher(t, engines[left]), "an edge": startWatcher(t, engines[3])}

	enginetest.Stop(t, engines[first])
	for name, w := range watches {
		select {
		case <-w.elected:
		case <-time.After(testkit.WaitLimit):
			t.Fatalf("%s: OnElected was not called", name)
		}
		if err := w.StreamErr("KV_directory"); err != nil {
			t.Errorf("%s: got %v during an election, want nil", name, err)
		}
	}

	enginetest.Stop(t, engines[second])
	for name, w := range watches {
		w.waitForErr(t, name, "(connection refused); 1 of 3 reachable, 2 needed")
		if w.LostFor() <= 0 {
			t.Errorf("%s: lost for %v", name, w.LostFor())
		}
		if w.StreamErr("KV_directory") == nil {
			t.Errorf("%s: StreamErr returned nil without a quorum", name)
		}
		select {
		case until := <-w.lost:
			if until.After(time.Now()) {
				t.Errorf("%s: stored until %v", name, until)
			}
		case <-time.After(testkit.WaitLimit):
			t.Fatalf("%s: OnLost was not called", name)
		}
	}

	enginetest.Start(t, options[first])
	for name, w := range watches {
		w.waitForErr(t, name, "")
	}
}
