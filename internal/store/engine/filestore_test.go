//go:build integration

package engine_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// perSubject is more than the messages of 60 KB that fill a block.
const perSubject = 200

// deletedTail stores two statuses that stay, among more than a block of others that it deletes.
type deletedTail struct {
	t               *testing.T
	ingest, manager *nats.Conn
}

// newDeletedTail uses large blocks, because only those are compacted by the deletion itself.
func newDeletedTail(t *testing.T, nodes ...*engine.Engine) deletedTail {
	for _, e := range nodes {
		testkit.Eventually(t, e.Node()+" has the stream", e.UseLargeBlocks)
	}
	return connectDeletedTail(t, nodes[0])
}

func connectDeletedTail(t *testing.T, e *engine.Engine) deletedTail {
	return deletedTail{t, enginetest.Connect(t, e, natsconf.ComponentBroadcaster), enginetest.Connect(t, e, natsconf.ComponentStreams)}
}

func (d deletedTail) publish(text string) uint64 {
	d.t.Helper()
	js, err := jetstream.New(d.ingest)
	testkit.Must(d.t, err)
	ctx, cancel := context.WithTimeout(d.t.Context(), testkit.WaitLimit)
	defer cancel()
	ack, err := js.Publish(ctx, "ingest.c.tool", []byte(text))
	testkit.Must(d.t, err)
	return ack.Sequence
}

func (d deletedTail) fill() (doomed []uint64) {
	for i := range 150 {
		if i == 5 || i == 10 {
			d.publish("kept")
		}
		doomed = append(doomed, d.publish(strings.Repeat("x", 60_000)))
	}
	return doomed
}

// delete goes from the newest to the oldest, so that a deletion compacts the block without its end.
func (d deletedTail) delete(doomed []uint64) {
	d.t.Helper()
	for i := range doomed {
		request := fmt.Appendf(nil, `{"seq":%d,"no_erase":true}`, doomed[len(doomed)-1-i])
		reply, err := d.manager.Request("$JS.API.STREAM.MSG.DELETE.STATUS", request, testkit.WaitLimit)
		testkit.Must(d.t, err)
		if !strings.Contains(string(reply.Data), `"success":true`) {
			d.t.Fatalf("%s: %s", request, reply.Data)
		}
	}
}

// passLimit publishes until the limit has dropped the statuses that stayed.
func (d deletedTail) passLimit() (last uint64) {
	d.t.Helper()
	for range perSubject + 3 {
		last = d.publish("later")
	}
	return last
}

func wantLimitApplied(t *testing.T, e *engine.Engine, last uint64) {
	t.Helper()
	testkit.Eventually(t, e.Node()+" has the newest statuses and no others", func() bool {
		state := e.LocalState(engine.StreamStatus)
		return state.Msgs == perSubject && state.FirstSeq == last-perSubject+1
	})
}

func TestSubjectLimitAppliesAfterDeletions(t *testing.T) {
	t.Parallel()
	opts := enginetest.Options(t)
	opts.Retention.MaxPerSubject = perSubject
	e := enginetest.Start(t, opts)
	d := newDeletedTail(t, e)
	d.delete(d.fill())
	js, err := jetstream.New(enginetest.Connect(t, e, natsconf.ComponentEdge))
	testkit.Must(t, err)
	stream, err := js.Stream(t.Context(), engine.StreamStatus)
	testkit.Must(t, err)
	if last, err := stream.GetLastMsgForSubject(t.Context(), "status.c.tool"); err != nil || last.Sequence != 12 {
		t.Errorf("the subject's last status is %v, %v; want sequence 12", last, err)
	}
	wantLimitApplied(t, e, d.passLimit())
}

func TestLastStatusOfEachSubjectIsFoundAfterRandomDeletions(t *testing.T) {
	t.Parallel()
	e := enginetest.Start(t, enginetest.Options(t))
	d := newDeletedTail(t, e)
	ingest, err := jetstream.New(d.ingest)
	testkit.Must(t, err)
	reads, err := jetstream.New(enginetest.Connect(t, e, natsconf.ComponentEdge))
	testkit.Must(t, err)
	stream, err := reads.Stream(t.Context(), engine.StreamStatus)
	testkit.Must(t, err)
	const perBlock = 139
	random := rand.New(rand.NewPCG(1, 2))
	var doomed []uint64
	last := map[string]uint64{}
	for i := range 600 {
		category := fmt.Sprintf("b%d-%d", i/perBlock, random.IntN(4)) // most subjects are in one block
		ack, err := ingest.Publish(t.Context(), "ingest.c."+category, make([]byte, 60_000))
		testkit.Must(t, err)
		if i%perBlock < 60 && random.IntN(5) == 0 {
			last["status.c."+category] = ack.Sequence
		} else {
			doomed = append(doomed, ack.Sequence)
		}
	}
	random.Shuffle(len(doomed), func(i, j int) { doomed[i], doomed[j] = doomed[j], doomed[i] })
	d.delete(doomed)
	for subject, want := range last {
		if m, err := stream.GetLastMsgForSubject(t.Context(), subject); err != nil {
			t.Errorf("%s: %v", subject, err)
		} else if m.Sequence != want {
			t.Errorf("the last status of %s is %d, want %d", subject, m.Sequence, want)
		}
	}
}

// After a crash the server repeats the deletions, before anything else can reach the stream.
func TestSubjectLimitAppliesAfterReplayedDeletions(t *testing.T) {
	t.Parallel()
	opts := enginetest.Options(t)
	opts.Retention.MaxPerSubject = perSubject
	e := enginetest.Start(t, opts)
	d := newDeletedTail(t, e)
	doomed := d.fill()
	blocks := blockDir(e)
	uncompacted, err := os.ReadFile(filepath.Join(blocks, "1.blk"))
	testkit.Must(t, err)
	d.publish("kept") // so that the block with the tombstones stays
	d.delete(doomed)
	enginetest.Stop(t, e)
	testkit.Must(t, os.WriteFile(filepath.Join(blocks, "1.blk"), uncompacted, 0o600))
	testkit.Must(t, os.Remove(filepath.Join(blocks, "index.db")))

	e = enginetest.Start(t, opts)
	wantLimitApplied(t, e, newDeletedTail(t, e).passLimit())
}

func TestSubjectLimitAppliesAfterDeletionsOnEveryReplica(t *testing.T) {
	t.Parallel()
	options := enginetest.Cluster(t, 0)
	for i := range options {
		options[i].Retention.MaxPerSubject = perSubject
	}
	nodes := enginetest.StartAll(t, options)
	d := newDeletedTail(t, nodes...)
	d.delete(d.fill())
	last := d.passLimit()
	for _, e := range nodes {
		wantLimitApplied(t, e, last)
	}
}
