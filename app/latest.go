package app

import (
	"context"
	"errors"
	"fmt"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/directory/external"
	"github.com/statuswire/statuswire/internal/delivery/latest"
	"github.com/statuswire/statuswire/internal/runs/catalog"
	"github.com/statuswire/statuswire/status"
)

// startLatest creates the hub of the latest feeds, which shares the fan-out's connections.
func (a *App) startLatest(live *nats.Conn, reads []*nats.Conn, await func(context.Context) error) {
	reader := a.newHistoryReader(reads...)
	a.latestReader = reader
	deps := latest.Deps{Conn: live, Stream: reader, Await: await, Logger: a.log}
	deps.Summaries = func(ctx context.Context, ids []status.ConversationID, previews bool) ([]catalog.Summary, error) {
		return a.runs.Summaries(ctx, ids, previews) // the service starts later, but before any feed
	}
	switch {
	case a.tokenDirectory != nil:
		deps.Stored = reader.Conversations
		deps.DeletedUntil = a.deletedUntil
		deps.WithRuns = func(ctx context.Context) ([]status.ConversationID, error) { return a.runs.Conversations(ctx) }
	case a.conversations != nil:
		deps.Directory = a.conversations
		deps.Cached = a.conversations.CachedUsers
		deps.Recent = a.conversations.RecentOfUser
		deps.Title = a.conversations.CachedTitle
	default:
		deps.Directory = externalLister{a.externalDirectory, a.opts.Directory.Kind}
		deps.Key = directory.SpellingKey
		deps.ConfirmedUntil = directory.ConfirmedUntil
		deps.Cutoff = a.readCutoff
	}
	a.latest = latest.New(deps)
	reader.UseSeenSequence(a.latest.Heard)
	a.steps.add("stop the latest feeds", a.latest.Stop)
}

// externalLister adapts an external directory to latest.Directory.
type externalLister struct {
	*external.Directory
	kind external.Kind
}

func (d externalLister) OfUser(ctx context.Context, u status.UserID, limit int) ([]status.ConversationID, error) {
	ids, err := d.Directory.OfUser(ctx, u, limit)
	if !errors.Is(err, directory.ErrExternal) {
		return ids, err
	}
	missing := "set directory.conversations_of"
	switch d.kind {
	case external.HTTP:
		missing = "the backend at directory.url must answer requests for the conversations of a user"
	case external.NATS:
		// A restarting service also causes "no responders", so check that it is up.
		if err := d.Check(ctx); err != nil {
			return nil, err
		}
		missing = "a service must respond on <directory.subject>.conversations"
	}
	return nil, fmt.Errorf("%w: %s", latest.ErrCannotList, missing)
}
