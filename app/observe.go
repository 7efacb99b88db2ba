package app

import (
	"context"
	"strings"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/authcallout"
	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/delivery/presence"
	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/observability/metrics"
	"github.com/statuswire/statuswire/internal/platform/buildinfo"
	"github.com/statuswire/statuswire/internal/store/natsconf"
)

// startAudit starts the audit recorder. It stops after all components that record events.
func (a *App) startAudit(ctx context.Context) error {
	nc, err := a.connect(natsconf.ComponentAudit)
	if err != nil {
		return err
	}
	opts := audit.Options{Logger: a.log}
	if a.engine.Clustered() {
		opts.Node = a.engine.Node()
	}
	if a.audit, err = audit.New(nc, opts); err != nil {
		return err
	}
	return a.steps.start(ctx, a.audit, "flush the audit")
}

func (a *App) startPresence(ctx context.Context) error {
	nc, err := a.connect(natsconf.ComponentPresence, nats.NoEcho()) // ignore this node's own messages
	if err != nil {
		return err
	}
	opts := a.opts.Presence
	opts.Node = a.engine.Node()
	opts.Logger = a.log
	if a.presence, err = presence.New(nc, opts); err != nil {
		return err
	}
	return a.steps.start(ctx, a.presence, "stop presence tracking")
}

// newMetrics creates the metrics registry.
func (a *App) newMetrics() *metrics.Metrics {
	return metrics.New(metrics.Options{
		Logger: a.log,
		Sources: metrics.Sources{
			Ready:            func() bool { return a.Ready() == nil },
			Running:          a.componentsUp.Load,
			Gateway:          func() metrics.GatewayStats { return gatewayFigures(a.gateway, a.calloutConns) },
			Fanout:           func() metrics.FanoutStats { return fanoutFigures(a.fanout) },
			Callout:          func() metrics.CalloutStats { return calloutFigures(a.calloutStats()) },
			Intake:           a.intakeStats,
			Edge:             func() map[string]metrics.EndpointStats { return edgeFigures(a.edge) },
			Audit:            func() metrics.AuditStats { return auditFigures(a.audit) },
			Checkpoints:      func() metrics.CheckpointStats { return checkpointFigures(a.checkpoints, a.checkpointKeeper) },
			Runs:             func() metrics.RunStats { return metrics.RunStats(a.runs.Stats()) },
			Webhooks:         a.webhookStats,
			ExternalNATS:     a.externalNATSStats,
			LogOmitted:       a.logLimiter.Omitted,
			Storage:          a.storageStats,
			Certificates:     a.certificateExpiries,
			Nodes:            func() metrics.NodeStats { return metrics.NodeStats(a.peers.Stats()) },
			MissingDataNodes: a.missingDataNodes,
			Directory:        a.directoryStats,
			RemovedEarly:     func() (oldest, trimmed uint64) { return a.trimmer.Removed() },
			Polling:          func() (polling, ok bool) { return a.externalDirectory.Polling() },
			Server:           func() (metrics.ServerStats, error) { return serverFigures(a.engine) },
		},
	})
}

// serviceVersion returns the build's version in the form that NATS micro services use, without
// the leading "v". It is empty if the build has no version.
func serviceVersion() string { return buildinfo.Read().Semantic() }

// calloutStats returns the statistics of the callout, or of the observer of an external
// callout.
func (a *App) calloutStats() authcallout.Stats {
	if a.opts.ExternalCallout {
		return a.calloutObserver.Stats()
	}
	return a.callout.Stats()
}

// serverSubscriptions returns the subscriptions that nats-server holds for a connection.
func (a *App) serverSubscriptions(clientID uint64) ([]fanout.Interest, error) {
	subs, err := a.engine.SubscriptionsOf(clientID)
	all := make([]fanout.Interest, len(subs))
	for i, s := range subs {
		all[i] = fanout.Interest(s)
	}
	return all, err
}

func (a *App) missingDataNodes() (int, bool) {
	members, err := a.engine.Members()
	return len(members.Gone), err == nil
}

func (a *App) directoryStats() (metrics.DirectoryStats, bool) {
	s, isExternal := a.externalDirectory.Stats()
	return metrics.DirectoryStats(s), isExternal
}

// onDecision records a callout decision. The gateway audits its own logins, so only denials of
// logins that bypassed the gateway are audited here.
func (a *App) onDecision(v authcallout.Verdict) {
	a.metrics.CalloutTook(v.Duration)
	bypassedGateway := v.Cause == authcallout.CauseNoLink || v.Cause == authcallout.CauseKey
	if v.Denial == nil || !bypassedGateway {
		return
	}
	a.audit.Record(audit.Event{Kind: audit.KindDenied, Address: v.Address, User: v.User, Actor: string(v.Named), Reason: v.Denial.Reason})
}

// onDelivered counts delivered statuses by category. Presence messages are not counted.
func (a *App) onDelivered(m *fanout.Message, receivers int) {
	if m.Sequence == 0 {
		return
	}
	a.observeLatency(m, receivers)
	a.metrics.Delivered(m.Subject[strings.LastIndexByte(m.Subject, '.')+1:], receivers)
}

func (a *App) intakeStats() metrics.IntakeStats {
	s := a.intake.Stats()
	return metrics.IntakeStats{
		Received: s.Received, Forwarded: s.Forwarded, Refused: s.Refused, Unanswered: s.Unanswered, Dropped: s.Dropped,
		Repeated: s.Repeated, Waiting: s.Waiting, Overloaded: s.Overloaded,
	}
}
