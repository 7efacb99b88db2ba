package app

import (
	"context"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/delivery/fanout/historyadapter"
	"github.com/statuswire/statuswire/internal/edge"
	"github.com/statuswire/statuswire/internal/store/natsconf"
)

func (a *App) startEdge(ctx context.Context) error {
	nc, err := a.connect(natsconf.ComponentEdge)
	if err != nil {
		return err
	}
	// The server handles a stream read in the read loop of the requesting connection. Two extra
	// connections let two history batches be read at once without delaying replies.
	reads := make([]*nats.Conn, 2)
	for i := range reads {
		if reads[i], err = a.connect(natsconf.ComponentEdge); err != nil {
			return err
		}
	}
	opts := a.opts.Edge
	opts.Logger = a.log
	opts.Version = serviceVersion()
	// A join reply reports the same limits as the grants.
	opts.Limits = edge.Limits{
		Categories:                a.opts.Callout.MaxCategories,
		CategoriesPerConversation: a.opts.Callout.MaxCategoriesPerConversation,
		ChangesPerMinute:          a.opts.Callout.ChangesPerMinute,
		Subscriptions:             a.opts.Callout.MaxSubscriptions,
		PayloadBytes:              a.opts.Callout.MaxPayloadBytes,
	}
	reader := a.newHistoryReader(reads...)
	reader.UseCache(historyadapter.Cache{Fanout: a.fanout})
	reader.OnSequence(a.engine.SawSequence)
	reader.UseSeenSequence(a.fanout.Newest)
	deps := edge.Deps{Directory: a.links, History: reader, Presence: a.presence, Known: a.awaitAccessData, Runs: a.doRunRequest}
	deps.RunScope = a.runs.Scope
	deps.IsDirectoryExternal = a.externalDirectory != nil
	deps.LastDeletion = a.lastDeletion
	if !a.opts.ExternalCallout {
		deps.Identify = a.identifyNative
		deps.ClaimOf = a.claimOf
	}
	if a.edge, err = edge.New(nc, a.engine.Node(), deps, opts); err != nil {
		return err
	}
	return a.steps.start(ctx, a.edge, "drain the edge")
}
