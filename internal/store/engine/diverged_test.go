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

// A leader that had been alone for a moment was not ready for minutes after it: it dropped
// what the others had not taken over, one entry a second.
func TestALeaderThatWasAloneCatchesUp(t *testing.T) {
	t.Parallel()
	const (
		alone = 300 // entries that nobody takes over
		// More than that, and of more bytes than a leader sends at once to catch somebody up.
		kept, keptBytes = 400, 8 << 10
	)
	engines, options := enginetest.StartCluster(t)
	fill(t, engines[0], 1, "c1.engine")
	old := leaderOfStatus(t, engines)
	nc := enginetest.Connect(t, engines[old], natsconf.PartBroadcaster)
	for _, e := range slices.Delete(slices.Clone(engines), old, old+1) {
		enginetest.Stop(t, e)
	}
	for untaken(engines[old]) < alone && leadsStatus(engines[old]) {
		if err := nc.Publish("ingest.c2.engine", []byte("lost")); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Millisecond) // what comes together is one entry
	}
	t.Logf("%d entries that nobody has taken over", untaken(engines[old]))
	enginetest.Stop(t, engines[old])

	others := enginetest.StartAll(t, slices.Delete(slices.Clone(options), old, old+1))
	nc = enginetest.Connect(t, others[leaderOfStatus(t, others)], natsconf.PartBroadcaster)
	for range kept {
		publish(t, nc, "ingest.c3.engine", strings.Repeat("k", keptBytes))
	}
	back, started := begin(t, options[old])
	select {
	case err := <-started:
		if err != nil {
			t.Fatal(err)
		}
	case <-time.After(2 * time.Minute): // it took over three
		t.Fatalf("it waits for %s, with %d entries to drop", back.Waits(), untaken(back))
	}
	if has, want := ownCopy(t, back), ownCopy(t, others[leaderOfStatus(t, others)]); has.Msgs != want.Msgs || has.Bytes != want.Bytes || has.LastSeq != want.LastSeq {
		t.Errorf("it has %+v, and the leader %+v", has, want)
	}
}

func leadsStatus(e *engine.Engine) bool {
	return e.Server().JetStreamIsStreamLeader(natsconf.AccountStatus, engine.StreamStatus)
}

// leaderOfStatus waits until one of the servers leads the stream, and says which.
func leaderOfStatus(t *testing.T, engines []*engine.Engine) int {
	t.Helper()
	for deadline := time.Now().Add(90 * time.Second); time.Now().Before(deadline); time.Sleep(50 * time.Millisecond) {
		if i := slices.IndexFunc(engines, leadsStatus); i >= 0 {
			return i
		}
	}
	t.Fatal("nobody leads the stream")
	return 0
}

// untaken is how many entries the server has of the statuses' account that are not committed.
func untaken(e *engine.Engine) (entries uint64) {
	for name, group := range (*e.Server().Raftz(&server.RaftzOptions{AccountFilter: natsconf.AccountStatus}))[natsconf.AccountStatus] {
		if strings.HasPrefix(name, "S-") { // a stream's
			entries += group.PIndex - group.Committed
		}
	}
	return entries
}

// ownCopy is what the server itself has of the statuses.
func ownCopy(t *testing.T, e *engine.Engine) server.StreamState {
	t.Helper()
	account, err := e.Server().JszAccount(&server.JSzOptions{Account: natsconf.AccountStatus, Streams: true})
	if err != nil {
		t.Fatal(err)
	}
	i := slices.IndexFunc(account.Streams, func(s server.StreamDetail) bool { return s.Name == engine.StreamStatus })
	if i < 0 {
		t.Fatal("it has no copy")
	}
	return account.Streams[i].State
}
