package engine

import (
	"context"

	"github.com/statuswire/statuswire/internal/store/datadir"
	"github.com/statuswire/statuswire/internal/store/natsconf"
)

func (e *Engine) storeDir() storeDir {
	o := e.conf.Server
	f := storeDir{
		Dir: o.StoreDir, DataDir: e.opts.DataDir,
		Status: natsconf.AccountStatus, State: natsconf.AccountState, System: natsconf.AccountSystem, StateStreams: stateStreams(),
		Clustered: e.conf.Clustered(), Edge: !e.Stores(), Key: o.JetStreamKey, PreviousKey: o.JetStreamOldKey, Cipher: o.JetStreamCipher,
	}
	if f.Clustered {
		f.Identity = datadir.Identity{ServerName: o.ServerName, Cluster: o.Cluster.Name, Domain: o.JetStreamDomain}
	}
	return f
}

// prepareStoreDir checks that the server may start on the stored data, and migrates it.
// firstStart is true if the data does not come from a cluster.
func (e *Engine) prepareStoreDir(ctx context.Context) (firstStart bool, err error) {
	store := e.storeDir()
	if firstStart, err = store.Validate(); err != nil {
		return false, err
	}
	from, err := store.Migrate(ctx, e.reportStoreError)
	if err != nil {
		return false, err
	}
	if from < datadir.Format {
		e.logger.Warn("migrated the stored data; the version that wrote it can no longer use it", "from_format", from, "to_format", datadir.Format)
	}
	return firstStart, store.RemoveStaleMarker()
}

// writeMarkers records the data format and the node's identity. A failure, as on a full disk,
// is only logged, because a directory without markers is recognized too.
func (e *Engine) writeMarkers() {
	if err := e.storeDir().WriteMarkers(); err != nil {
		e.logger.Warn("cannot record the data format and the identity of this node; retrying at the next start", "error", err)
	}
}
