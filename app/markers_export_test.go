package app

import (
	"context"
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/store/cutoff"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/snapshot"
	"github.com/statuswire/statuswire/status"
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

// Create adds a conversation to the built-in directory.
func (a *App) Create(ctx context.Context, id status.ConversationID) error {
	return a.conversations.Create(ctx, directory.Conversation{ID: id, Owner: "alice"})
}

// CreateAndDelete leaves the marker that the admin service would, without its purges and pauses.
func (a *App) CreateAndDelete(ctx context.Context, id status.ConversationID) error {
	if err := a.Create(ctx, id); err != nil {
		return err
	}
	if err := a.conversations.Delete(ctx, id); err != nil {
		return err
	}
	return a.conversations.SetCutoff(ctx, id, cutoff.Cutoff{Statuses: 1_000_000, Runs: 1_000_000, Time: time.Now()})
}
