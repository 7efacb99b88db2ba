package engine

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/statuswire/statuswire/internal/store/datadir"
)

// migration converts the files from one data format to the next. needed inspects the files
// themselves, because earlier releases neither write nor respect a marker. run takes only
// atomic steps, and needed stays true until the last one, so the next start continues after a
// crash.
type migration struct {
	needed func(storeDir) (bool, error)
	run    func(storeDir) error
}

// migrations lists the migrations in order, starting with format 1. The array length makes a
// new format without a migration fail to compile.
var migrations [datadir.Format - 1]migration = [...]migration{
	{storeDir.hasFormat1, storeDir.moveToState},
}

// Migrate converts the files to the current data format, and returns their previous format. It
// must run after Validate and before the server starts. Stream settings are updated later, by
// the running server. onDiskFull is as in CheckFiles.
func (f storeDir) Migrate(ctx context.Context, onDiskFull func(error)) (from int, err error) {
	from = datadir.Format
	for i, m := range migrations {
		format := i + 1
		needed, err := m.needed(f)
		if err != nil {
			return 0, accessError(f.Dir, err)
		}
		if !needed {
			continue
		}
		if err := f.CheckFiles(ctx, onDiskFull); err != nil {
			return 0, err
		}
		if err := m.run(f); err != nil {
			return 0, fmt.Errorf("cannot migrate %s from data format %d: %w", f.Dir, format, err)
		}
		from = min(from, format)
	}
	return from, nil
}

// hasFormat1 reports whether a stream of account STATE is still in account STATUS, or still
// encrypted for it.
func (f storeDir) hasFormat1() (bool, error) {
	for _, stream := range f.StateStreams {
		if old, err := exists(f.streamDir(f.Status, stream)); err != nil || old {
			return old, err
		}
		if old, err := f.encryptedForStatus(stream); err != nil || old {
			return old, err
		}
	}
	return f.Clustered && !f.Edge && f.inFormat1Cluster(), nil
}

// inFormat1Cluster recognises a node that holds none of those streams itself: in format 1 each
// stream had one replica by default. Format 2 creates the directory of STATE on every node.
func (f storeDir) inFormat1Cluster() bool {
	if newer, err := exists(f.streamsDir(f.State)); err != nil || newer {
		return false
	}
	audit := regexp.MustCompile(`"subjects":\["audit\.(>|\\u003e)"\]`)
	return slices.ContainsFunc(f.assignments(), audit.Match)
}

// moveToState moves the streams of account STATE out of account STATUS. nats-server stores by
// account, so it would otherwise create them again, empty.
func (f storeDir) moveToState() error {
	var move []string
	for _, stream := range f.StateStreams {
		from := f.streamDir(f.Status, stream)
		to := f.streamDir(f.State, stream)
		old, err := exists(from)
		if err != nil {
			return err
		}
		migrated, err := exists(to)
		switch {
		case err != nil:
			return err
		case old && migrated:
			return fmt.Errorf("stream %s exists in both %s and %s, which can happen after a downgrade: nothing was touched. "+
				"Move away the one that you do not want to keep", stream, from, to)
		case old:
			move = append(move, stream)
		}
	}
	if f.Clustered { // its Raft log assigns the streams by account
		return fmt.Errorf("a cluster cannot be migrated in place: nothing was touched. Stop all nodes and work on a copy of this data directory: "+
			"add to %s the streams that only other nodes have, remove %s, start it without `cluster`, and take a `statuswire backup`. "+
			"Then start the cluster with empty directories, and `statuswire restore` it", f.streamsDir(f.Status), f.raftDir())
	}
	for _, stream := range move {
		to := f.streamDir(f.State, stream)
		if err := os.MkdirAll(filepath.Dir(to), 0o700); err != nil {
			return err
		}
		if err := datadir.Rename(f.streamDir(f.Status, stream), to); err != nil {
			return err
		}
	}
	for _, stream := range f.StateStreams {
		old, err := f.encryptedForStatus(stream)
		if old {
			err = f.rekey(stream)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
