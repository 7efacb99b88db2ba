package admin

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/statuswire/statuswire/internal/auth/keyguard"
	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/delivery/presence"
	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/ops/clusteradmin"
	"github.com/statuswire/statuswire/internal/platform/options"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/status"
)

// Options are the settings of a Service. Zero means the default.
type Options struct {
	// DeleteRuns removes the runs of a conversation whose statuses are purged. Default: nothing.
	DeleteRuns func(context.Context, status.ConversationID) error
	// SyncPurges returns when purged statuses and runs cannot return after a power cut. Default:
	// nothing.
	SyncPurges func(context.Context) error
	// Timeout bounds each request. Default 10s.
	Timeout time.Duration
	// Settle is how long delete waits for statuses that are on the way before it
	// purges again; see the package comment. Default 100ms.
	Settle time.Duration
	// Stream is the stream of the statuses. Default "STATUS".
	Stream string
	// Version is what `nats micro info admin` shows. Default "0.0.0".
	Version string
	// Fleet is all nodes and their browsers: what session, node, why and the subscribers
	// of conversation.show are about. Default: there are no such endpoints.
	Fleet *clusteradmin.Fleet
	// Keyring are the named keys. Default: there are no such endpoints.
	Keyring Keyring
	// KeyTokens rotates bearer tokens. Default: there is no such endpoint.
	KeyTokens KeyTokens
	// KeyGuard stops the requests of a key that is revoked while they wait. Default: they proceed.
	KeyGuard *keyguard.Guard
	// Revocations are the users who are blocked and the tokens that count no more.
	// Default: there are no such endpoints.
	Revocations Revocations
	// TokensAreOurs is true when tokens are verified here, so that they can be revoked.
	// Users can be blocked in any case.
	TokensAreOurs bool
	// Tokens explains tokens for why. Default: such a request is rejected.
	Tokens TokenExplainer
	// BuiltInKeys are those of DIR/keys, for key.list.
	BuiltInKeys []BuiltInKey
	// KeyAvailable is an error when nats.conf does not say what such a key may do.
	// Default: every key is available.
	KeyAvailable func(keyring.Key) error
	// Members are the nodes of the cluster. Default: there is no such endpoint.
	Members Members
	// Presence returns who is present in a conversation, on all nodes. It needs Fleet.
	// Default: there is no such endpoint.
	Presence func(status.ConversationID) []presence.Member
	// ReadRuns executes a status.RunRequest that only reads. Default: there are no such endpoints.
	ReadRuns func(ctx context.Context, id status.ConversationID, request []byte) ([]byte, error)
	// Statuses validates and stores operators' statuses. Default: there is no such endpoint.
	Statuses ingest.Sink
	// Audit takes each change. Default: nobody hears.
	Audit Recorder
	// Logger takes each change, and the causes that callers are not told.
	// Default: discard.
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

// Validate says what is wrong with the options.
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
	d.KeyAvailable, d.Audit = func(keyring.Key) error { return nil }, nopRecorder{}
	return options.Fill(o, d)
}

// nobody hears events.
type nopRecorder struct{}

func (nopRecorder) Record(audit.Event) {}
