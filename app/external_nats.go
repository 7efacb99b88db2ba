package app

import (
	"context"
	"time"

	"github.com/statuswire/statuswire/internal/cluster/lease"
	"github.com/statuswire/statuswire/internal/externalnats"
	"github.com/statuswire/statuswire/internal/externalnats/externalstream"
	"github.com/statuswire/statuswire/internal/observability/metrics"
	"github.com/statuswire/statuswire/internal/ops/clusteradmin"
	"github.com/statuswire/statuswire/internal/platform/certificate"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/status"
)

// ExternalNATS configures the connection to a NATS system whose services publish statuses there.
type ExternalNATS = externalnats.Options

// openExternalNATS comes before the intake, so that it is closed after the intake's last replies.
// A node without the setting still votes on the lease, because other nodes may have it.
func (a *App) openExternalNATS(ctx context.Context) error {
	turn := lease.New(a.peers, "external_nats", a.engine.DataNodes(), lease.Duration, a.startedAt)
	if !a.opts.ExternalNATS.Enabled() {
		return nil
	}
	local, err := a.connect(natsconf.ComponentExternalNATS)
	if err != nil {
		return err
	}
	files := certificate.Files{Cert: a.opts.ExternalNATS.CertFile, Key: a.opts.ExternalNATS.KeyFile}
	identity, err := a.watchCertificate(ctx, "external_nats", files, certificate.OpenClient)
	if err != nil {
		return err
	}
	a.externalNATS = externalnats.New(a.opts.ExternalNATS, externalnats.Deps{
		Certificate: identity,
		Local:       local,
		Node:        a.engine.Node(),
		Acquire: func(ctx context.Context) externalnats.Term {
			if term := turn.Acquire(ctx); term != nil {
				return term
			}
			return nil
		},
		Barrier: func(ctx context.Context) error { return a.intake.Barrier(ctx) },
		Stream: externalstream.Deps{
			Sink:          func() ingest.Intake { return a.intake.Local() },
			Store:         func() externalstream.Store { return a.runs },
			DeletedUntil:  a.deletedUntil,
			RunDeletedAt:  func(c status.ConversationID, run string) time.Time { return a.revocations.RunDeletedAt(c, run) },
			DirectoryIsUp: func() bool { return a.externalDirectory.AnswersLookups() },
			Clustered:     a.engine.Clustered(),
			OnRejected:    func(r ingest.Rejection) { a.recordRejectionOfKey("service", r) },
			Logger:        a.log,
		},
		Logger: a.log,
	})
	a.steps.add("disconnect from the external NATS", a.externalNATS.Close)
	return nil
}

func (a *App) startExternalNATS(ctx context.Context) error {
	if a.externalNATS == nil {
		return nil
	}
	return a.steps.start(ctx, a.externalNATS, "hand over the subscription to the external NATS")
}

func (a *App) externalStreamLag(c status.ConversationID) time.Duration {
	if a.externalNATS == nil {
		return 0
	}
	return a.externalNATS.StreamLagOf(c)
}

func (a *App) externalNATSStats() (metrics.ExternalNATSStats, bool) {
	if a.externalNATS == nil {
		return metrics.ExternalNATSStats{}, false
	}
	s := a.externalNATS.Stats()
	return metrics.ExternalNATSStats{
		Connected: s.State != externalnats.StateDisconnected, Active: s.State == externalnats.StateActive,
		Received: s.Received, Dropped: s.Dropped, StreamLag: s.StreamLag, WaitingConversations: s.WaitingConversations,
	}, true
}

func (a *App) externalNATSState() *clusteradmin.ExternalNATS {
	if a.externalNATS == nil {
		return nil
	}
	s := a.externalNATS.Stats()
	return &clusteradmin.ExternalNATS{State: s.State, Server: s.Server, Error: s.Error}
}
