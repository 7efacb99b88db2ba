//go:build integration

package engine_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

const smallBlock = 256 << 10

func blockDir(e *engine.Engine) string {
	return filepath.Join(e.StoreDir(), "jetstream", natsconf.AccountStatus, "streams", engine.StreamStatus, "msgs")
}

// blockSize returns 0 if there is no such block.
func blockSize(e *engine.Engine, number int) int64 {
	info, err := os.Stat(filepath.Join(blockDir(e), fmt.Sprint(number, ".blk")))
	if err != nil {
		return 0
	}
	return info.Size()
}

// publishUpToBlock returns the sequence of the first status in that block.
func (d deletedTail) publishUpToBlock(e *engine.Engine, number int) (last uint64) {
	for blockSize(e, number) == 0 {
		e.SetBlockSize()
		last = d.publish(strings.Repeat("x", 60_000))
	}
	return last
}

func TestStatusesAreStoredInSmallBlocks(t *testing.T) {
	t.Parallel()
	opts := enginetest.Options(t)
	e := enginetest.Start(t, opts)
	large := newDeletedTail(t, e)
	for blockSize(e, 2) == 0 {
		large.publish(strings.Repeat("x", 60_000))
	}
	enginetest.Stop(t, e)

	e = enginetest.Start(t, opts)
	last := connectDeletedTail(t, e).publishUpToBlock(e, 4)
	if earlier, now := blockSize(e, 1), blockSize(e, 3); earlier < 7<<20 || now > smallBlock {
		t.Errorf("an earlier block has %d bytes, and a new one %d", earlier, now)
	}
	if got := e.LocalState(engine.StreamStatus).Msgs; got != last {
		t.Errorf("%d of %d statuses are stored", got, last)
	}
}

func TestEveryReplicaHasSmallBlocks(t *testing.T) {
	t.Parallel()
	nodes := enginetest.StartAll(t, enginetest.Cluster(t, 0))
	d := connectDeletedTail(t, nodes[0])
	for _, e := range nodes {
		d.publishUpToBlock(e, 3)
		if size := blockSize(e, 2); size > smallBlock {
			t.Errorf("a block of %s has %d bytes", e.Node(), size)
		}
	}
}

func TestSubjectLimitAppliesAfterSmallBlockIsCompacted(t *testing.T) {
	t.Parallel()
	opts := enginetest.Options(t)
	opts.Retention.MaxPerSubject = perSubject
	e := enginetest.Start(t, opts)
	d := connectDeletedTail(t, e)
	first := d.publishUpToBlock(e, 2)
	d.publish("kept")
	d.publish("kept")
	d.publishUpToBlock(e, 3)
	d.delete([]uint64{first + 3, first + 4, first + 5})
	testkit.Eventually(t, "the block is compacted", func() bool { return blockSize(e, 2) < smallBlock/2 })
	wantLimitApplied(t, e, d.passLimit())
}

// A busy stream begins several blocks between two syncs. A power cut leaves their files empty.
func TestStoreOpensWithSeveralUnwrittenBlocks(t *testing.T) {
	t.Parallel()
	for _, settings := range []string{"", `key: "k1"`} {
		opts := enginetest.Options(t)
		opts.Config = withJetStream(settings)
		e := enginetest.Start(t, opts)
		d := connectDeletedTail(t, e)
		synced := d.publishUpToBlock(e, 3) - 1
		d.publishUpToBlock(e, 6)
		enginetest.Stop(t, e)
		unwritten, err := filepath.Glob(filepath.Join(blockDir(e), "[3-6].*"))
		testkit.Must(t, err)
		for _, path := range unwritten {
			testkit.Must(t, os.Truncate(path, 0))
		}
		testkit.Must(t, os.Remove(filepath.Join(blockDir(e), "index.db")))

		for later := range uint64(2) {
			e = enginetest.Start(t, opts)
			last := connectDeletedTail(t, e).publish("later")
			if stored, want := e.LocalState(engine.StreamStatus).Msgs, synced+later+1; stored != want || last != want {
				t.Errorf("with %q: %d statuses up to sequence %d, want %d", settings, stored, last, want)
			}
			enginetest.Stop(t, e)
		}
	}
}

// The operating system may write a later block before an earlier one.
func TestStoreOpensWithUnwrittenBlocksBeforeWrittenOnes(t *testing.T) {
	t.Parallel()
	for _, settings := range []string{"", `key: "k1"`} {
		opts := enginetest.Options(t)
		opts.Config = withJetStream(settings)
		e := enginetest.Start(t, opts)
		d := connectDeletedTail(t, e)
		firstLost, firstKept, last := d.publishUpToBlock(e, 3), d.publishUpToBlock(e, 5), d.publishUpToBlock(e, 6)
		enginetest.Stop(t, e)
		testkit.Must(t, os.Truncate(filepath.Join(blockDir(e), "3.blk"), 4096))
		testkit.Must(t, os.Truncate(filepath.Join(blockDir(e), "4.blk"), 0))
		testkit.Must(t, os.Remove(filepath.Join(blockDir(e), "index.db")))

		e = enginetest.Start(t, opts)
		next := connectDeletedTail(t, e).publish("later")
		if stored, want := e.LocalState(engine.StreamStatus).Msgs, last+1-(firstKept-firstLost); stored != want || next != last+1 {
			t.Errorf("with %q: %d statuses up to sequence %d, want %d up to %d", settings, stored, next, want, last+1)
		}
	}
}
