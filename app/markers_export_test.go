package app

import (
	"context"
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory/kv"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/store/snapshot"
)

// ExpireMarkers sweeps as if the period of all present markers had passed.
func (a *App) ExpireMarkers(ctx context.Context) error { return a.expireMarkers(ctx, time.Now()) }

// MarkersInMemory counts the delete markers of the directory, the revocations and the keys.
func (a *App) MarkersInMemory() [3]int {
	now := time.Now()
	return [3]int{
		len(a.directoryBucket.Markers().MarkersBefore(now)),
		len(a.revocations.Markers().MarkersBefore(now)),
		len(a.keyring.Markers().MarkersBefore(now)),
	}
}

// BucketBytes returns the size of a bucket's messages.
func (a *App) BucketBytes(bucket string) uint64 {
	info, err := snapshot.StreamInfo(context.Background(), a.cutoffConns.Runs, engine.BucketStream(bucket))
	if err != nil {
		panic(err)
	}
	return info.State.Bytes
}

// WriteNoNotes makes the server remove members as release 0.9 does.
func (a *App) WriteNoNotes() { a.directoryBucket.OnRemoval(nil) }

// UnsyncedDirectory returns a second writer of the directory, which does not wait for the disk. It is not started.
func (a *App) UnsyncedDirectory() (*kv.Directory, error) {
	nc, err := a.connect(natsconf.ComponentDirectory)
	if err != nil {
		return nil, err
	}
	return kv.New(nc, kv.Options{}), nil
}
