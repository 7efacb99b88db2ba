package app

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory/kv"
	"github.com/statuswire/statuswire/internal/auth/revocation"
	"github.com/statuswire/statuswire/internal/platform/lifecycle"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/store/kvcache"
	"github.com/statuswire/statuswire/status"
)

// This file removes the markers of deletions and removals when their period has passed. See ADR 0063.

const (
	// DefaultRemovalsMaxAge is the default of Options.RemovalsMaxAge.
	DefaultRemovalsMaxAge = 90 * 24 * time.Hour

	maxMarkerSweepInterval = 10 * time.Minute
)

// markerPeriod outlasts the statuses and runs that a crash could bring back.
func (a *App) markerPeriod() time.Duration {
	return max(cmp.Or(a.opts.RemovalsMaxAge, DefaultRemovalsMaxAge), a.opts.Engine.Retention.MaxAge, a.opts.Runs.MaxAge)
}

// startMarkerExpiry sweeps at the same moments on every node, so that all have the same generations.
func (a *App) startMarkerExpiry(context.Context) error {
	period := a.markerPeriod()
	interval := min(period/2, maxMarkerSweepInterval)
	tasks := new(lifecycle.Group)
	tasks.Go(func() {
		for {
			next := time.Now().Truncate(interval).Add(interval)
			if !pause.For(tasks.Done(), time.Until(next)) {
				return
			}
			if err := a.expireMarkers(tasks.Context(), next.Add(-period)); err != nil && tasks.Context().Err() == nil {
				a.log.Warn("failed to remove old delete markers; the next sweep tries again", "error", err)
			}
		}
	})
	a.steps.add("stop removing delete markers", func(context.Context) error {
		tasks.Stop()
		return nil
	})
	return nil
}

// expireMarkers removes the markers that were stored before a time.
func (a *App) expireMarkers(ctx context.Context, before time.Time) error {
	if err := a.engine.CheckSpace(); err != nil { // a purge can deadlock on a full disk
		return err
	}
	return errors.Join(
		a.expireDirectoryMarkers(ctx, before),
		a.expireRevocationMarkers(ctx, before),
		removeMarkers(ctx, a.keyring.Markers(), a.keyring.Markers().MarkersBefore(before)),
	)
}

// expireDirectoryMarkers spares the ids that are still in use. Their generation is part of message ids and
// links, and their cutoff may hide what a purge has left.
func (a *App) expireDirectoryMarkers(ctx context.Context, before time.Time) error {
	bucket := a.directoryBucket.Markers()
	old := bucket.MarkersBefore(before)
	if len(old) == 0 {
		return nil
	}
	stored, err := a.storedConversations(ctx)
	if err != nil {
		return err
	}
	if err := a.revocations.ConfirmLinks(ctx); err != nil {
		return err
	}
	var unused []kvcache.Marker
	var newest time.Time
	for _, m := range old {
		id := status.ConversationID(m.Key)
		if _, hasData := stored[id]; hasData || len(a.revocations.LinksOf(id)) > 0 {
			if err := bucket.ForgetIfRemoved(ctx, m); err != nil {
				return err
			}
			continue
		}
		unused = append(unused, m)
		newest = laterOf(newest, m.Stored)
	}
	return a.forgetDeletions(ctx, bucket, unused, newest)
}

func (a *App) expireRevocationMarkers(ctx context.Context, before time.Time) error {
	bucket := a.revocations.Markers()
	old := slices.DeleteFunc(bucket.MarkersBefore(before), func(m kvcache.Marker) bool { return revocation.IsHorizon(m.Key) })
	var newest time.Time
	for _, m := range old {
		if strings.HasPrefix(m.Key, revocation.RemovedRun.KeyPrefix()) {
			newest = laterOf(newest, m.Stored)
		}
	}
	return a.forgetDeletions(ctx, bucket, old, newest)
}

// forgetDeletions removes markers, once the horizon stands in for the newest deletion among them.
func (a *App) forgetDeletions(ctx context.Context, bucket kvcache.Markers, markers []kvcache.Marker, newest time.Time) error {
	if !newest.IsZero() {
		if err := a.revocations.AdvanceHorizon(ctx, newest); err != nil {
			return err
		}
	}
	return removeMarkers(ctx, bucket, markers)
}

// removeMarkers begins with the oldest, so that the store can drop whole blocks.
func removeMarkers(ctx context.Context, bucket kvcache.Markers, markers []kvcache.Marker) error {
	slices.SortFunc(markers, func(a, b kvcache.Marker) int { return cmp.Compare(a.Revision, b.Revision) })
	for _, m := range markers {
		if err := bucket.RemoveMarker(ctx, m); err != nil {
			return err
		}
	}
	return nil
}

func laterOf(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// deletedUntil returns the time up to which an id may have belonged to deleted conversations. It does not block.
func (a *App) deletedUntil(id status.ConversationID) time.Time {
	return laterOf(a.directoryBucket.DeletedUntil(id), a.revocations.Horizon())
}

// tokenDeletions implements tokenclaim.Deletions, so that an expired marker gives no id back to an old token.
type tokenDeletions struct {
	*kv.Directory
	app *App
}

func (d tokenDeletions) DeletedUntil(id status.ConversationID) time.Time {
	return d.app.deletedUntil(id)
}

// beforeRunsAreDeleted implements runs.Deps.EndLinks.
func (a *App) beforeRunsAreDeleted(ctx context.Context, c status.ConversationID, runs []string) error {
	if err := a.revocations.RecordDeletedRuns(ctx, c, runs); err != nil {
		return err
	}
	return a.links.EndWithRuns(ctx, c, runs)
}
