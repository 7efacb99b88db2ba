//go:build integration

package engine_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
)

// Without the repair, a formerly isolated leader drops its uncommitted entries at one per
// second, and stays unready for minutes.
func TestDivergedFormerLeaderCatchesUp(t *testing.T) {
	t.Parallel()
	const (
		divergedEntries = 300 // entries that are never committed
		// More entries than that, and more bytes than a leader sends in one catch-up batch.
		kept, keptBytes = 400, 8 << 10
	)
	engines, options := enginetest.StartCluster(t)
	fill(t, engines[0], 1, "c1.engine")
	old := leaderOfStatus(t, engines)
	nc := enginetest.Connect(t, engines[old], natsconf.ComponentBroadcaster)
	for _, e := range slices.Delete(slices.Clone(engines), old, old+1) {
		enginetest.Stop(t, e)
	}
	for uncommittedEntries(engines[old]) < divergedEntries && leadsStatus(engines[old]) {
		if err := nc.Publish("ingest.c2.engine", []byte("lost")); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Millisecond) // avoid batching messages into one entry
	}
	t.Logf("%d uncommitted entries", uncommittedEntries(engines[old]))
	enginetest.Stop(t, engines[old])

	others := enginetest.StartAll(t, slices.Delete(slices.Clone(options), old, old+1))
	nc = enginetest.Connect(t, others[leaderOfStatus(t, others)], natsconf.ComponentBroadcaster)
	for range kept {
		publish(t, nc, "ingest.c3.engine", strings.Repeat("k", keptBytes))
	}
	rejoined, started := startAsync(t, options[old])
	select {
	case err := <-started:
		if err != nil {
			t.Fatal(err)
		}
	case <-time.After(2 * time.Minute): // without the repair it takes over three minutes
		t.Fatalf("still waiting for %s, with %d entries to drop", rejoined.Waits(), uncommittedEntries(rejoined))
	}
	if got, want := localStreamState(t, rejoined), localStreamState(t, others[leaderOfStatus(t, others)]); got.Msgs != want.Msgs || got.Bytes != want.Bytes || got.LastSeq != want.LastSeq {
		t.Errorf("got state %+v, leader has %+v", got, want)
	}
}

func leadsStatus(e *engine.Engine) bool {
	return e.Server().JetStreamIsStreamLeader(natsconf.AccountStatus, engine.StreamStatus)
}

// leaderOfStatus waits until a server leads the STATUS stream, and returns its index.
func leaderOfStatus(t *testing.T, engines []*engine.Engine) int {
	t.Helper()
	for deadline := time.Now().Add(90 * time.Second); time.Now().Before(deadline); time.Sleep(50 * time.Millisecond) {
		if i := slices.IndexFunc(engines, leadsStatus); i >= 0 {
			return i
		}
	}
	t.Fatal("the stream has no leader")
	return 0
}

// uncommittedEntries returns the number of uncommitted Raft entries in account STATUS.
func uncommittedEntries(e *engine.Engine) (entries uint64) {
	for name, group := range (*e.Server().Raftz(&server.RaftzOptions{AccountFilter: natsconf.AccountStatus}))[natsconf.AccountStatus] {
		if strings.HasPrefix(name, "S-") { // a stream's group
			entries += group.PIndex - group.Committed
		}
	}
	return entries
}

// localStreamState returns the state of the server's own replica of STATUS.
func localStreamState(t *testing.T, e *engine.Engine) server.StreamState {
	t.Helper()
	account, err := e.Server().JszAccount(&server.JSzOptions{Account: natsconf.AccountStatus, Streams: true})
	if err != nil {
		t.Fatal(err)
	}
	i := slices.IndexFunc(account.Streams, func(s server.StreamDetail) bool { return s.Name == engine.StreamStatus })
	if i < 0 {
		t.Fatal("the server has no replica")
	}
	return account.Streams[i].State
}
