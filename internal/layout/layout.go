// Package layout looks at the folder in which nats-server keeps its streams, before a server
// starts on it: what an earlier version has stored under another account is taken along,
// and a cluster and a server alone are kept off each other's streams (nats-server 2.15.2).
// Once a server of a cluster has started, the folders of its accounts are pinned.
package layout

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/nats-io/nats-server/v2/server"
)

// Folder is where one server stores.
type Folder struct {
	Dir                   string // store_dir of nats.conf
	Status, State, System string // its accounts
	StateStreams          []string
	// Clustered is true when there may be other servers.
	Clustered bool
}

// TakeAlong moves what account STATE keeps from account STATUS, where it once was:
// nats-server stores by account, so it would make the streams anew, empty, and the
// conversations would be gone. It must run before the server. A stream that is in
// both is not touched, and refused: nobody can say which is the right one.
//
// In a cluster the servers know of each other's streams by account, so that no files
// can be moved; that is refused as well.
func (f Folder) TakeAlong() (moved []string, err error) {
	for _, stream := range f.StateStreams {
		from, to := f.stream(f.Status, stream), f.stream(f.State, stream)
		old, err := exists(from)
		if err != nil {
			return nil, err
		}
		now, err := exists(to)
		switch {
		case err != nil:
			return nil, err
		case !old:
			continue
		case now:
			return nil, fmt.Errorf("the stream %s is there twice, in %s and in %s: move the one away that is not to be kept", stream, from, to)
		case f.Clustered:
			return nil, fmt.Errorf("the stream %s is in account %s, where it was before there was an account %s: "+
				"a cluster cannot take it along, so bring the conversations over with `statuswire conversation list --json` and `import`, and begin with an empty folder", stream, f.Status, f.State)
		}
		moved = append(moved, stream)
	}
	for _, stream := range moved {
		if err := os.MkdirAll(filepath.Dir(f.stream(f.State, stream)), 0o700); err != nil {
			return nil, err
		}
		if err := os.Rename(f.stream(f.Status, stream), f.stream(f.State, stream)); err != nil {
			return nil, err
		}
	}
	return moved, nil
}

func (f Folder) stream(account, name string) string { return filepath.Join(f.streams(account), name) }

func (f Folder) streams(account string) string {
	return filepath.Join(f.Dir, server.JetStreamStoreDir, account, "streams")
}

// Where the servers of a cluster keep what they agree on, below the store of the system
// account, and in there what streams there are (nats-server 2.15.2).
const (
	raftGroups = "_js_"
	metaGroup  = "_meta_"
)

// KeepApart refuses to start a server in a cluster on streams that it has stored alone: a
// cluster knows only the streams that were made in it, and deletes the others. And it
// refuses to start one alone on the streams of a cluster, as without the --nats that names
// the cluster: what it acknowledged would be gone once it is back there. first is true when
// the folder does not come from a cluster at all.
func (f Folder) KeepApart() (first bool, err error) {
	groups := filepath.Join(f.Dir, server.JetStreamStoreDir, f.System, raftGroups)
	joined, err := exists(filepath.Join(groups, metaGroup))
	if err != nil {
		return false, err
	}
	if !f.Clustered {
		if joined {
			return false, fmt.Errorf("the streams in %s are those of a cluster, and this nats.conf names none: nothing was touched. "+
				"Start with --nats and the file that has the block `cluster`; or begin with an empty folder, and restore a backup. "+
				"If the other servers are gone for good, and there is no backup: move %s away, and this one goes on alone with what it has", f.Dir, groups)
		}
		return false, nil
	}
	if joined {
		return false, nil
	}
	for _, account := range []string{f.Status, f.State} {
		streams, err := os.ReadDir(f.streams(account))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return false, err
		}
		if len(streams) > 0 {
			return false, fmt.Errorf("the streams in %s were stored by a server alone, and a cluster does not take them over: nothing was touched. "+
				"Start without `cluster` to go on with them, and for a `statuswire backup`; begin the cluster with an empty folder, and `statuswire restore` it there", f.Dir)
		}
	}
	return true, nil
}

func exists(path string) (bool, error) {
	_, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}
