package app

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/cluster/peers"
	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/status"
)

// This file connects the steps that keep a deleted conversation apart from the next one with its
// id. See ADR 0039.

const kindConversationDeleted = "conversation-deleted"

// discardQueued implements adminservice.Options.DiscardQueued.
func (a *App) discardQueued(ctx context.Context, id status.ConversationID) error {
	ctx, cancel := context.WithTimeout(ctx, enforceTimeout)
	defer cancel()
	if err := a.discardLocally(ctx, id); err != nil {
		return err
	}
	if pending := a.peers.Barrier(ctx, kindConversationDeleted, id); len(pending) > 0 {
		return fmt.Errorf("no confirmation from %s", strings.Join(pending, ", "))
	}
	return nil
}

func (a *App) serveDiscards() {
	peers.Handle(a.peers, kindConversationDeleted, func(ctx context.Context, id status.ConversationID) (struct{}, error) {
		return struct{}{}, a.discardLocally(ctx, id)
	})
}

// discardLocally returns when this node has the id's new generation, and the stream has every
// status that the node has accepted for the old one.
func (a *App) discardLocally(ctx context.Context, id status.ConversationID) error {
	if a.conversations == nil { // otherwise Exists does this
		if err := a.directoryBucket.Confirm(ctx, id); err != nil {
			return err
		}
	}
	if a.externalDirectory != nil { // the bucket's listener may not have run yet
		a.externalDirectory.Changed(directory.Change{Conversation: id})
	}
	if err := a.intake.Discard(ctx, id, a.directory.Exists); err != nil {
		return err
	}
	_, err := a.runs.LastSequence(ctx)
	return err
}

// confirmedDeletions implements intake.Deletions.
func (a *App) confirmedDeletions(ctx context.Context) (map[status.ConversationID]time.Time, error) {
	if err := a.directoryBucket.ConfirmAll(ctx); err != nil {
		return nil, err
	}
	deletions := map[status.ConversationID]time.Time{}
	for id, limit := range a.directoryBucket.Cutoffs() {
		deletions[id] = limit.Time
	}
	return deletions, nil
}

// staysDeleted implements intake.Options.StaysDeleted. An external directory may lack an id by mistake.
func (a *App) staysDeleted(id status.ConversationID) bool {
	return a.conversations != nil && a.conversations.WasDeletedByRequest(id)
}

// connectForCutoffs connects in advance, so that a deletion also works at the limit of connections.
func (a *App) connectForCutoffs() (err error) {
	if a.cutoffConns.Statuses, err = a.connect(natsconf.ComponentEdge); err != nil {
		return err
	}
	a.cutoffConns.Runs, err = a.connect(natsconf.ComponentStateStreams)
	return err
}

// purgeLimit implements adminservice.Options.PurgeLimit. It stores the limit as the id's cutoff. It is the last
// step before the purge, so it also makes room for that.
func (a *App) purgeLimit(ctx context.Context, id status.ConversationID, forReuse bool) (last uint64, exists bool, err error) {
	if last, err = a.runs.LastSequence(ctx); err != nil {
		return 0, false, err
	}
	limit, err := a.cutoffConns.Now(ctx)
	if err != nil {
		return 0, false, err
	}
	if exists, err = a.directory.Exists(ctx, id); err != nil || exists {
		return 0, exists, err
	}
	limit.Statuses = max(limit.Statuses, last)
	setCutoff := a.directoryBucket.SetCutoff
	if forReuse {
		setCutoff = a.directoryBucket.ExtendCutoff
	}
	if err := setCutoff(ctx, id, limit); err != nil {
		return 0, false, err
	}
	if a.tokenDirectory != nil { // the cutoff revokes the id for older tokens
		err = a.directoryBucket.EnforceCutoff(ctx, id)
	}
	if err == nil {
		err = a.engine.MakeRoomForPurge(ctx, id, limit)
	}
	return limit.Statuses, false, err
}

// lastDeletion implements edge.Deps.LastDeletion.
func (a *App) lastDeletion(id status.ConversationID) (sequence uint64, at time.Time) {
	limit := a.directoryBucket.Cutoff(id)
	return limit.Statuses, limit.Time
}

// leftoversTimeout outlasts an election.
const leftoversTimeout = 30 * time.Second

// purgeLeftovers removes what the store has brought back of deleted conversations. A failure does not
// stop the server, because reads skip those messages.
func (a *App) purgeLeftovers(ctx context.Context) error {
	limited, cancel := context.WithTimeout(ctx, leftoversTimeout)
	defer cancel()
	if err := a.engine.PurgeLeftovers(limited, a.directoryBucket.Cutoffs()); err != nil {
		a.log.Warn("failed to purge the messages of deleted conversations; the next start tries again", "error", err)
	}
	return ctx.Err()
}

// newHistoryReader returns a reader that never serves a deleted conversation's statuses.
func (a *App) newHistoryReader(conns ...*nats.Conn) *history.Reader {
	reader := history.NewReader(conns...)
	reader.OnUnlistedEpoch(a.engine.SawUnlistedEpoch)
	reader.BypassSegments(func(c status.ConversationID) bool {
		return a.directory.Generation(c) != "" || a.earlierPeriods(c) != nil
	})
	reader.UseCutoffs(a.readCutoff)
	reader.UseBeginnings(a.beginningOf)
	reader.UseCluster(a.lease.Load())
	return reader
}
