package app

import (
	"context"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/revocation"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/ops/clusteradmin"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/status"
)

// startRevocations loads the revoked tokens and blocked users.
func (a *App) startRevocations(ctx context.Context) error {
	nc, err := a.connect(natsconf.ComponentRevocations)
	if err != nil {
		return err
	}
	a.revocations = revocation.New(nc, revocation.Options{
		Sync:          a.durable.Sync,
		Enforce:       a.enforcer(engine.BucketRevoked),
		CheckWritable: a.storageCheck(engine.BucketStream(engine.BucketRevoked)), Peers: clusteradmin.PeerWriters(a.peers, engine.BucketRevoked), Logger: a.log,
	})
	a.revocations.OnChange(a.revocationChanged)
	a.directoryBucket.OnRemoval(a.revocations.RecordRemovals)
	a.revocations.OnLinkChange(a.linkChanged)
	if err := a.connectForCutoffs(); err != nil {
		return err
	}
	a.watchOwners()
	return a.steps.start(ctx, a.revocations, "stop the revocations")
}

func (a *App) revocationChanged(user status.UserID) {
	if a.gatewayUp.Load() { // otherwise no client has logged in yet
		a.gateway.Recall(user)
	}
	if w := a.native.Load(); w != nil {
		w.RevocationsChanged()
	}
	if c, ok := credential.UnrecordedLinksOf(user); ok {
		a.accessChanged(directory.Change{Conversation: c})
	}
}

func (a *App) linkChanged(link revocation.Link) {
	change := directory.Change{Conversation: link.Conversation}
	switch w := a.linkWatcher.Load(); {
	case link.End == revocation.LinkRevoked:
		a.revocationChanged(credential.LinkUser(link.ID))
	case link.End == revocation.LinkOrphaned:
		a.accessChanged(change)
	case w != nil && link.FollowsMembers: // this node may know other members
		w.DirectoryChanged(change)
	}
}

// blockedDenial returns the denial for a blocked user, or nil if the user is not blocked.
func (a *App) blockedDenial(user status.UserID) *session.Denial {
	e, blocked := a.revocations.Blocked(user)
	if !blocked {
		return nil
	}
	return &session.Denial{Reason: clienterr.ReasonBlocked(e.Message), Final: true, User: user}
}
