package app

import (
	"context"
	"net/http"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/authcallout"
	"github.com/statuswire/statuswire/internal/adminservice"
	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/directory/external"
	"github.com/statuswire/statuswire/internal/auth/directory/kv"
	"github.com/statuswire/statuswire/internal/auth/directory/tokenclaim"
	"github.com/statuswire/statuswire/internal/edge"
	"github.com/statuswire/statuswire/internal/gateway"
	"github.com/statuswire/statuswire/internal/intake"
	"github.com/statuswire/statuswire/internal/ops/clusteradmin"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/status"
)

// directoryBackend is implemented by every kind of directory.
type directoryBackend interface {
	adminservice.Directory
	authcallout.Directory
	edge.Directory
	intake.Directory
	Exists(context.Context, status.ConversationID) (bool, error) // bypasses the cache
	OnChange(func(directory.Change))
	Start(context.Context) error
	Stop(context.Context) error
}

func (a *App) startDirectory(ctx context.Context) error {
	nc, err := a.connect(natsconf.ComponentDirectory)
	if err != nil {
		return err
	}
	a.directoryBucket = kv.New(nc, kv.Options{
		CheckWritable: a.storageCheck(engine.BucketStream(engine.BucketDirectory)),
		Sync:          a.durable.Sync,
		Commit:        a.durable.Commit,
		Enforce:       a.enforcer(engine.BucketDirectory),
		IsCutOff:      a.isCutOff,
		Peers:         clusteradmin.PeerWriters(a.peers, engine.BucketDirectory),
		Logger:        a.log,
	})
	if !a.opts.Directory.Elsewhere() {
		a.conversations = a.directoryBucket
		return a.useDirectory(ctx, a.conversations)
	}
	if a.opts.Directory.Kind == external.Token {
		if a.tokenDirectory, err = tokenclaim.New(tokenDeletions{a.directoryBucket, a}, a.storedConversations, a.opts.Directory.Token); err != nil {
			return err
		}
		return a.useDirectory(ctx, a.tokenDirectory)
	}
	a.opts.Directory.Connect = func() (*nats.Conn, error) { return a.connect(natsconf.ComponentDirectoryClient) }
	if a.externalDirectory, err = external.New(a.opts.Directory, a.log); err != nil {
		return err
	}
	a.externalDirectory.Deletions = a.directoryBucket
	a.directoryBucket.OnChange(a.externalDirectory.Changed)
	if err := a.steps.start(ctx, a.directoryBucket, "stop watching deletions"); err != nil {
		return err
	}
	return a.useDirectory(ctx, a.externalDirectory)
}

// storedConversations implements tokenclaim.Stored. Its sources start before the admin service.
func (a *App) storedConversations(ctx context.Context) (map[status.ConversationID]struct{}, error) {
	stored, err := a.latestReader.Conversations(ctx)
	if err != nil {
		return nil, err
	}
	withRuns, err := a.runs.Conversations(ctx)
	for _, id := range withRuns {
		stored[id] = struct{}{}
	}
	return stored, err
}

// accessClaim implements gateway.Deps.AccessClaim.
func (a *App) accessClaim() string {
	if a.tokenDirectory == nil {
		return ""
	}
	return tokenclaim.PathOf(a.opts.Directory.Token)[0]
}

func (a *App) useDirectory(ctx context.Context, d directoryBackend) error {
	a.directory = d
	d.OnChange(a.accessChanged)
	a.steps.add("stop the directory", d.Stop)
	return d.Start(ctx)
}

// directoryWebhook returns the handler for directory changes that a back end posts to this
// node. The handler forwards them to all nodes. It is nil if the directory learns of changes in
// another way.
func (a *App) directoryWebhook() func(http.Header, []byte) error {
	receive := a.externalDirectory.WebhookHandler()
	if receive == nil {
		return nil
	}
	forwarder := clusteradmin.NewChangeNotifier(a.peers, a.externalDirectory.Changed)
	a.steps.add("stop forwarding directory changes", forwarder.Stop)
	return forwarder.WrapWebhook(receive)
}

// directoryReady returns nil while the built-in directory is in sync with its bucket. An
// external directory never makes the server unready, because existing subscriptions work
// without it.
func (a *App) directoryReady() error {
	if a.conversations != nil {
		return a.conversations.Ready()
	}
	return nil
}

func (a *App) explainEvidence() gateway.Evidence {
	e := gateway.Evidence{Grant: a.grantPreviewer(), Blocked: a.blockedDenial, TokensSince: a.revocations.IssuedAtCutoff}
	e.DeletedUntil = a.deletedUntil
	if a.conversations != nil {
		e.Conversation = a.conversations.Conversation
	}
	return e
}

// accessChanged has the grants affected by c checked again. The gateway has none before it is up.
func (a *App) accessChanged(c directory.Change) {
	if a.gatewayUp.Load() {
		a.gateway.DirectoryChanged(c)
	}
	if w := a.linkWatcher.Load(); w != nil {
		w.DirectoryChanged(c)
	}
	if w := a.native.Load(); w != nil {
		w.DirectoryChanged(c)
	}
}

// hasLastGood implements gateway.Deps.HasLastGood, which is called only with an external directory.
func (a *App) hasLastGood(c status.ConversationID, u status.UserID) bool {
	return a.externalDirectory.HasLastGood(c, u)
}
