package adminservice

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/statuswire/statuswire/internal/auth/keyguard"
	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/auth/sharelink"
	"github.com/statuswire/statuswire/internal/delivery/presence"
	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/ops/clusteradmin"
	"github.com/statuswire/statuswire/internal/platform/options"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/status"
)

// Options are the settings of a Service. Zero means the default.
type Options struct {
	// DeleteRuns removes a conversation's runs when its statuses are purged. Optional.
	DeleteRuns func(context.Context, status.ConversationID) error
	// DiscardQueued returns when no node has a deleted conversation's statuses waiting to be stored.
	// Optional.
	DiscardQueued func(context.Context, status.ConversationID) error
	// PurgeLimit returns the stream's last sequence, and whether the conversation existed after that
	// was read. Without it, a purge can remove statuses of a conversation that reuses the id. forReuse
	// tells the purge before a reuse from those of a deletion.
	PurgeLimit func(ctx context.Context, id status.ConversationID, forReuse bool) (last uint64, exists bool, err error)
	// SyncPurges blocks until purges of statuses and runs would survive a power failure.
	// Optional.
	SyncPurges func(context.Context) error
	// CheckCurrent returns an error if another node may have deleted a conversation that this one has.
	// Optional.
	CheckCurrent func(context.Context) error
	// WildcardCategories is how many categories a client's wildcard may cover. A conversation with more
	// causes a warning. Default: no limit.
	WildcardCategories int
	// Timeout bounds each request. Default 10s.
	Timeout time.Duration
	// Settle is how long delete waits for in-flight statuses before it purges again; see the
	// package comment. Default 100ms.
	Settle time.Duration
	// Stream is the name of the status stream. Default "STATUS".
	Stream string
	// Version is shown by `nats micro info admin`. Default "0.0.0".
	Version string
	// Fleet gives access to all nodes and their sessions. If nil, the session, node and why
	// endpoints are disabled, and conversation.show omits subscribers.
	Fleet *clusteradmin.Fleet
	// Keyring stores the named keys. If nil, the key endpoints are disabled.
	Keyring Keyring
	// KeyTokens rotates bearer tokens. If nil, key.rotate is disabled.
	KeyTokens KeyTokens
	// KeyGuard rejects queued requests whose key has been revoked. If nil, they proceed.
	KeyGuard *keyguard.Guard
	// Revocations stores blocked users and revoked tokens. If nil, the user and token endpoints
	// are disabled.
	Revocations Revocations
	// Links makes read-only links. It requires Revocations. If nil, conversation.share and
	// conversation.unshare are disabled.
	Links *sharelink.Links
	// TokensAreOurs is true if this server verifies tokens itself, which token revocation
	// requires. Blocking users works either way.
	TokensAreOurs bool
	// Tokens explains tokens for the why endpoint. If nil, such requests are rejected.
	Tokens TokenExplainer
	// BuiltInKeys lists the keys in DIR/keys, for key.list.
	BuiltInKeys []BuiltInKey
	// KeyAvailable returns an error if nats.conf defines no permissions for such a key. If nil,
	// every key is available.
	KeyAvailable func(keyring.Key) error
	// Members manages the cluster's nodes. If nil, node.remove is disabled.
	Members Members
	// Presence returns the users present in a conversation, across all nodes. It requires
	// Fleet. If nil, session.presence is disabled.
	Presence func(status.ConversationID) []presence.Member
	// ReadRuns executes a read-only status.RunRequest. A list has further fields if the operator
	// searches or counts. If nil, the run endpoints are disabled.
	ReadRuns func(ctx context.Context, id status.ConversationID, request []byte) ([]byte, error)
	// EndRun executes a status.RunRequest that ends a run, whatever its attempt. If nil, run.end
	// is disabled.
	EndRun func(ctx context.Context, id status.ConversationID, request []byte) ([]byte, error)
	// DeleteRun deletes a run, and returns the reply. If nil, run.delete is disabled.
	DeleteRun func(ctx context.Context, id status.ConversationID, run string) ([]byte, error)
	// Statuses validates and stores statuses published by operators. If nil, status.publish is
	// disabled.
	Statuses ingest.Intake
	// Audit records each change. Default: discard.
	Audit Recorder
	// Logger logs each change, and error causes that are hidden from callers. Default: discard.
	Logger *slog.Logger
}

// DefaultOptions returns the defaults.
func DefaultOptions() Options {
	return Options{
		Timeout: 10 * time.Second,
		Settle:  100 * time.Millisecond,
		Stream:  "STATUS",
		Version: "0.0.0",
		Logger:  slog.New(slog.DiscardHandler),
	}
}

// Validate returns an error if the options are invalid.
func (o Options) Validate() error {
	o = o.withDefaults()
	switch {
	case o.Timeout < time.Second || o.Timeout > time.Minute:
		return fmt.Errorf("timeout %v is out of range: use 1s to 1m", o.Timeout)
	case o.Settle < 0 || o.Settle > o.Timeout/2:
		return errors.New("settle must be between 0s and half of timeout")
	}
	return nil
}

func (o Options) withDefaults() Options {
	d := DefaultOptions()
	d.KeyAvailable = func(keyring.Key) error { return nil }
	d.Audit = nopRecorder{}
	d.DiscardQueued = func(context.Context, status.ConversationID) error { return nil }
	return options.Fill(o, d)
}

// nopRecorder discards audit events.
type nopRecorder struct{}

func (nopRecorder) Record(audit.Event) {}
