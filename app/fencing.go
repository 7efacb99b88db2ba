package app

import (
	"cmp"
	"context"
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/cluster/fence"
	"github.com/statuswire/statuswire/internal/cluster/freshness"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/status"
)

// startFencing makes a removal of access wait for all nodes. In a cluster, it also makes this node
// pause while it may have missed one.
func (a *App) startFencing(ctx context.Context) error {
	mirrors := map[string]freshness.View{engine.BucketRevoked: a.revocations.Mirror(), engine.BucketKeys: a.keyring.Mirror()}
	views := []fence.View{a.revocations, a.keyring}
	if a.bucketDecidesAccess() {
		mirrors[engine.BucketDirectory] = a.directoryBucket.Mirror()
		views = append(views, a.directoryBucket)
	}
	lease := freshness.New(freshness.Deps{
		Peers:        a.peers,
		Views:        mirrors,
		AwaitClients: a.awaitClients,
		CanStore:     func() bool { return a.quorum.Err() == nil },
	})
	if err := a.steps.start(ctx, lease, "stop confirming the access data"); err != nil {
		return err
	}
	a.lease.Store(lease)
	if !a.engine.Clustered() {
		return nil
	}
	guard := fence.Start(fence.Deps{Views: views, Contact: lease.Contact, OnFence: a.keyGuard.Doubt, RecheckClients: a.recheckClients, Logger: a.log})
	a.steps.add("stop fencing", guard.Stop)
	a.fence.Store(guard)
	return nil
}

// bucketDecidesAccess is also true with the kind token, where a deletion ends links and revokes the id.
func (a *App) bucketDecidesAccess() bool { return a.externalDirectory == nil }

// enforcer returns the function for kvcache.Options.Enforce.
func (a *App) enforcer(bucket string) func(context.Context, uint64) error {
	return func(ctx context.Context, revision uint64) error {
		lease := a.lease.Load()
		if lease == nil { // the node is starting, and has no request to confirm
			return nil
		}
		return lease.Enforce(ctx, bucket, revision)
	}
}

func (a *App) awaitClients(ctx context.Context) error {
	if !a.gatewayUp.Load() { // no client has logged in yet
		return nil
	}
	if guard := a.fence.Load(); guard != nil && guard.WillRecheck() { // until then, the checks wait for the views
		return nil
	}
	return a.gateway.AwaitChanges(ctx, a.bucketDecidesAccess())
}

func (a *App) recheckClients(since time.Time) {
	if w := a.native.Load(); w != nil {
		w.DirectoryChanged(directory.Change{}) // also checks the revocations
	}
	if a.gatewayUp.Load() {
		a.gateway.LookAgain(since, a.bucketDecidesAccess())
	}
}

// isCutOff implements IsCutOff of kvcache.Options and authcallout.Deps. Checks of clients fail meanwhile,
// so it is true only if the fence will repeat them.
func (a *App) isCutOff() bool {
	guard := a.fence.Load()
	return guard != nil && guard.WillRecheck() && a.mayLackDeletions()
}

// mayLackDeletions reports whether this node must serve no stored data. It may be called once fencing has started.
func (a *App) mayLackDeletions() bool { return a.lease.Load().MayLackDeletions() }

// checkCurrent implements adminservice.Options.CheckCurrent. It waits for a reload that is under way.
func (a *App) checkCurrent(ctx context.Context) error {
	guard := a.fence.Load()
	if guard != nil && (guard.Wait(ctx) != nil || a.mayLackDeletions()) {
		return status.ErrUnavailable.Withf("this node cannot confirm that its data is current: try again, or use another node")
	}
	return nil
}

// accessErr returns why a cluster node cannot rely on its access data.
func (a *App) accessErr() error {
	guard := a.fence.Load()
	if guard == nil {
		return nil
	}
	return cmp.Or(guard.Err(), a.lease.Load().LeaderErr())
}

// stalledAt implements intake.Options.StalledAt.
func (a *App) stalledAt() time.Time {
	if guard := a.fence.Load(); guard != nil {
		return guard.StalledAt()
	}
	return time.Time{}
}

// recoveredAt implements intake.Options.RecoveredAt.
func (a *App) recoveredAt() time.Time {
	if guard := a.fence.Load(); guard != nil {
		return guard.RecoveredAt()
	}
	return time.Time{}
}
