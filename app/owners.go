package app

import (
	"context"
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/directory/external"
	"github.com/statuswire/statuswire/internal/auth/revocation"
	"github.com/statuswire/statuswire/internal/store/cutoff"
	"github.com/statuswire/statuswire/status"
)

// This file keeps apart the users to whom an external directory gives the same id. See ADR 0062.

// watchOwners must precede the start of the revocations.
func (a *App) watchOwners() {
	if a.externalDirectory == nil {
		return
	}
	a.revocations.OnOwnersChange(func(c status.ConversationID) { a.externalDirectory.Changed(directory.Change{Conversation: c}) })
	a.externalDirectory.WatchOwners(external.OwnerDeps{Records: a.revocations, Now: a.cutoffConns.Now, EndLinks: a.endLinksOf})
}

func (a *App) endLinksOf(ctx context.Context, c status.ConversationID) error {
	var open []revocation.Link
	for _, link := range a.revocations.LinksOf(c) {
		if link.Conversation == c && link.End == "" {
			open = append(open, link)
		}
	}
	if len(open) == 0 {
		return nil
	}
	return a.revocations.EndLinks(ctx, revocation.LinkOrphaned, open...)
}

// earlierPeriods returns nil unless an external directory has passed the id on. It does not block.
func (a *App) earlierPeriods(c status.ConversationID) *cutoff.Periods {
	if a.externalDirectory == nil {
		return nil
	}
	return a.externalDirectory.Periods(c)
}

// isOfOtherUsers implements intake.Options.IsOfOtherUsers.
func (a *App) isOfOtherUsers(c status.ConversationID, began time.Time) bool {
	return a.earlierPeriods(c).HidesWork(began)
}

// readCutoff is the cutoff.Lookup of what users read. It covers more than was deleted, so no purge may use it.
func (a *App) readCutoff(c status.ConversationID) cutoff.Cutoff {
	limit := a.directoryBucket.Cutoff(c)
	limit.Earlier = a.earlierPeriods(c)
	return limit
}
