package engine

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/statuswire/statuswire/internal/store/datadir"
)

// Validate returns an error with instructions if the configured server must not start on the
// stored data. It changes nothing. firstStart is true if the directory does not come from a
// cluster.
func (f storeDir) Validate() (firstStart bool, err error) {
	marker, err := datadir.ReadStore(f.Dir)
	if err != nil {
		return false, err
	}
	stored, err := f.hasStreams()
	if err != nil {
		return false, err
	}
	if !stored {
		if err := f.checkLastStore(); err != nil {
			return false, err
		}
	}
	joined, err := exists(filepath.Join(f.raftDir(), metaGroup))
	switch {
	case err != nil:
		return false, accessError(f.Dir, err)
	case joined && !f.Clustered: // writes acknowledged now would be lost when it rejoins the cluster
		return false, fmt.Errorf("the streams in %s belong to a cluster, but nats.conf configures none: nothing was touched. "+
			"Pass the file with the `cluster` block to --nats, or start with an empty data directory and restore a backup. "+
			"If the other nodes are permanently lost and there is no backup, move %s away to run this node standalone with the data it has", f.Dir, f.raftDir())
	case !joined && f.Clustered && stored: // a cluster deletes the streams that were not created in it
		return false, fmt.Errorf("the streams in %s belong to a standalone server, and a cluster cannot adopt them: nothing was touched. "+
			"Start without `cluster` and take a `statuswire backup`, then start the cluster with empty data directories and `statuswire restore` it", f.Dir)
	case joined && stored:
		return false, f.checkIdentity(marker.Identity)
	}
	return f.Clustered && !joined, nil
}

// checkLastStore prevents starting without data after store_dir has changed.
func (f storeDir) checkLastStore() error {
	if f.DataDir == "" {
		return nil
	}
	last := f
	var err error
	if last.Dir, err = datadir.LastStore(f.DataDir); err != nil {
		return err
	}
	if stored, err := last.hasStreams(); err != nil || !stored {
		return err
	}
	if f.Edge {
		return last.edgeError()
	}
	return fmt.Errorf("the streams of the data directory %s are in %s, but this configuration stores in %s, which has none: nothing was touched. "+
		"Revert store_dir in the jetstream block, or move the contents of %[2]s to %[3]s. To start without the stored data, rename %[2]s", f.DataDir, last.Dir, f.Dir)
}

func (f storeDir) edgeError() error {
	return fmt.Errorf("the streams in %s belong to a storage node, but JetStream is disabled here, so the cluster would lose a replica: nothing was touched. "+
		"Enable JetStream again. To turn this node into an edge, replace it first (`statuswire node remove`), then rename %[1]s", f.Dir)
}

// checkIdentity refuses a node that is not the one that stored the streams. nats-server deletes
// every stream whose peers do not include the hash of its own name, and places new replicas only
// on nodes with the stream's cluster name and with its own domain.
func (f storeDir) checkIdentity(stored datadir.Identity) error {
	if f.Edge {
		return f.edgeError()
	}
	configured := f.Identity
	peers := f.peers()
	// A version that writes no marker may have refilled the directory under another node name.
	outdated := len(peers) > 0 && !slices.Contains(peers, peerID(stored.ServerName))
	mayBeRefilled := outdated && stored.ServerName != configured.ServerName
	if stored.ServerName == "" || mayBeRefilled {
		return f.checkRaftIdentity(peers)
	}
	switch {
	case stored.ServerName != configured.ServerName:
		return f.nameError(fmt.Sprintf("the node %q", stored.ServerName))
	case stored.Cluster != configured.Cluster:
		return f.clusterError([]string{stored.Cluster})
	case stored.Domain != configured.Domain && stored.Domain != "" && configured.Domain != "": // an empty domain matches any other
		return fmt.Errorf("the streams in %s belong to the JetStream domain %q, not %q, and nodes of different domains ignore each other: nothing was touched. "+
			"Set the domain back. To change it, stop all nodes, and delete %s on each", f.Dir, stored.Domain, configured.Domain, filepath.Join(f.Dir, datadir.StoreFile))
	}
	return nil
}

// checkRaftIdentity checks the identity against the Raft state, which lists the cluster's
// members but does not say which one this node is.
func (f storeDir) checkRaftIdentity(peers []string) error {
	assignments := f.assignments()
	if len(peers) > 0 && !slices.Contains(peers, peerID(f.Identity.ServerName)) {
		members := slices.Clone(peers)
		for i := range members {
			members[i] = "peer id " + strconv.Quote(members[i])
		}
		for _, name := range valuesOf(serverField, assignments) {
			if i := slices.Index(peers, peerID(name)); i >= 0 {
				members[i] = strconv.Quote(name)
			}
		}
		slices.Sort(members)
		return f.nameError("one of the nodes " + strings.Join(members, ", "))
	}
	if clusters := valuesOf(clusterField, assignments); len(clusters) > 0 && !slices.Contains(clusters, f.Identity.Cluster) {
		return f.clusterError(clusters)
	}
	return nil
}

func (f storeDir) nameError(owner string) error {
	return fmt.Errorf("the streams in %s belong to %s, but server_name is %q, and nats-server would delete them: nothing was touched. "+
		"Set server_name back, or give this node its own data directory. To rename a node while the others run, `statuswire node remove` the old name "+
		"and start the new one with an empty %[1]s, one node at a time", f.Dir, owner, f.Identity.ServerName)
}

func (f storeDir) clusterError(names []string) error {
	return fmt.Errorf("the streams in %s belong to the cluster %q, not %q: nothing was touched. "+
		"Revert the name in the cluster block. To rename a cluster, take a `statuswire backup` under the old name, "+
		"and `statuswire restore` it into a new cluster with empty directories", f.Dir, strings.Join(names, " or "), f.Identity.Cluster)
}

// RemoveStaleMarker removes the marker of a store directory whose streams are gone, before a
// server fills it again. If that start is killed, the marker must not name the previous node.
func (f storeDir) RemoveStaleMarker() error {
	if stored, err := f.hasStreams(); err != nil || stored {
		return err
	}
	path := filepath.Join(f.Dir, datadir.StoreFile)
	if marked, err := exists(path); err != nil || !marked {
		return err
	}
	return os.Remove(path)
}

// WriteMarkers writes the markers. Call it only after a server has started on the streams, so
// that a failed start leaves no wrong identity.
func (f storeDir) WriteMarkers() error {
	if !f.Edge {
		if err := datadir.WriteStore(f.Dir, datadir.Store{Format: datadir.Format, Identity: f.Identity}); err != nil {
			return err
		}
	}
	if f.DataDir == "" {
		return nil
	}
	return datadir.WriteMarker(f.DataDir, f.Dir)
}
