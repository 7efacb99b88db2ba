package app

import (
	"cmp"
	"context"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/auth/sharelink"
	"github.com/statuswire/statuswire/internal/ops/readiness"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/internal/runs"
	"github.com/statuswire/statuswire/internal/runs/authorize"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/status"
)

// startRuns starts the run service on the intake's connection.
func (a *App) startRuns(ctx context.Context, ingest *nats.Conn, nodes runs.Nodes) (err error) {
	storable := a.storageCheck(engine.StreamStatus)
	a.runAccess = &authorize.Checker{
		Directory: a.directory, Conversations: a.conversations, OtherDirectory: a.externalDirectory, ExternalCallout: a.opts.ExternalCallout,
		Keyring: a.keyring, KeyGuard: a.keyGuard, Revocations: a.revocations, Permits: a.publishPermissions(),
		Embedded: credential.Key{Name: "service", TokenHash: keys.HashToken(a.embedded.token)},
	}
	if a.tokenDirectory != nil {
		a.runAccess.OtherDirectory = a.tokenDirectory
	}
	// Each request to a stream has its own subscription, whose queue takes 512 KiB by default.
	shortQueue := nats.SyncQueueLen(128)
	deps := runs.Deps{
		Ingest: ingest, Clustered: a.engine.Clustered(), IsLeader: a.engine.LeadsStatus, Disruption: a.disruptionCheck(),
		CheckWritable: func() error { return cmp.Or(storable(), a.storage.ReplacingErr(engine.StreamRuns)) },
		CheckSpace:    a.engine.CheckSpace, CheckPurge: a.engine.CheckRunsPurge,
		Commit: a.durable.Commit, CommitsStatuses: a.durable.CommitsStatuses(),
		MayPublish: a.runAccess.MayPublish, ReaderOf: a.runAccess.RequesterKey,
		Nodes:          nodes,
		OnSequence:     a.engine.SawSequence,
		HasOwner:       func() bool { return a.engine.HasSubscriber(runs.StatusSubject) },
		EarlierPeriods: a.earlierPeriods,
		Cutoffs:        a.directoryBucket.Cutoff,
		LinkedUntil:    a.links.KeepsUntil,
		EndLinks:       a.beforeRunsAreDeleted,
		Exists:         a.directory.Exists,
		ConnectManager: func() (*nats.Conn, error) { return a.engine.Connect(natsconf.ComponentStreams, shortQueue) },
		OnRejected:     a.recordRejection,
		Publishers:     a.keyGuard.Publishers,
		Authorize:      a.runAccess.Authorize, Audit: a.audit.Record, Logger: a.log,
		MayLackDeletions:   a.mayLackDeletions,
		HasStateSubscriber: a.engine.HasStateSubscriber,
	}
	if deps.Reads, err = a.connect(natsconf.ComponentBroadcaster, shortQueue); err != nil {
		return err
	}
	if deps.State, err = a.connect(natsconf.ComponentRuns, nats.NoEcho(), shortQueue); err != nil {
		return err
	}
	if err = a.openWebhooks(&deps); err != nil {
		return err
	}
	a.runs = runs.New(deps, a.opts.Runs)
	if err = a.runs.Start(ctx); err == nil {
		a.steps.add("save the runs", a.runs.Stop)
	}
	return err
}

const (
	// A node that has been silent for nodeLateAfter has missed a heartbeat and may be
	// partitioned.
	nodeLateAfter = 1500 * time.Millisecond
	// Workers may still be routed to a silent node until nodeAbandonedAfter: the node stays
	// ready for ElectionGracePeriod, then a load balancer must notice, and requests in progress must
	// time out.
	nodeAbandonedAfter = readiness.ElectionGracePeriod + 10*time.Second
)

// disruptionCheck returns a function that reports whether workers' heartbeats may be getting
// lost: the server is starting or stopping, storage or the directory is failing, or a node has
// just been lost.
func (a *App) disruptionCheck() func() (bool, time.Time) {
	storable := a.storageCheck(engine.StreamStatus)
	nodes := 0
	var lastCheck time.Time
	return func() (lost bool, contact time.Time) {
		if a.engine.Clustered() && time.Since(lastCheck) > time.Second/4 {
			now := len(a.engine.Linked())
			lost = now < nodes
			nodes = now
			lastCheck = time.Now()
		}
		for _, node := range a.peers.Others() {
			if time.Since(node.Heard) < nodeAbandonedAfter && (contact.IsZero() || node.Heard.Before(contact)) {
				contact = node.Heard
			}
		}
		if !lost && !contact.IsZero() {
			lost = time.Since(contact) > nodeLateAfter
		}
		return lost || !a.readiness.IsServing() || storable() != nil || a.accessCachesReady() != nil, contact
	}
}

// doRunRequest executes a run request from a user, or from an operator if user is empty.
func (a *App) doRunRequest(ctx context.Context, c status.ConversationID, user status.UserID, body []byte) ([]byte, error) {
	role := runs.RoleUser
	if user == "" {
		role = runs.RoleOperator
	}
	sender := runs.Sender{Role: role, User: user, Token: credential.From[credential.Token](ctx)}
	limits := a.links.LimitsOf(user)
	sender.Categories = limits.Categories
	sender.OnlyRun = limits.Run
	if a.tokenDirectory != nil {
		sender.Claim = credential.From[credential.Conversations](ctx)
	}
	if !sharelink.ShowsRuns(sender.Categories) {
		return nil, status.ErrNotGranted.Withf("this link shows no runs, because the key that made it lacks the category workflow")
	}
	reply, refusal := a.runs.Do(ctx, c, sender, body)
	if refusal != nil {
		return nil, refusal
	}
	return reply, nil
}
