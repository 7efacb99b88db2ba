package streams

import (
	"context"
	"errors"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/cluster/leader"
)

const (
	// A cluster without a leader sends no reply, not even an error. Retry after attemptTimeout
	// without a reply, or retryDelay after an error.
	attemptTimeout = 2 * time.Second
	retryDelay     = 250 * time.Millisecond

	// JetStream's error code while a forming cluster knows no other servers yet (errors.json of
	// nats-server 2.15.2).
	errCodeNoSuitablePeers = 10005
	// Permanent errors that also have status 500. The second means that a stream's limit
	// exceeds the server's storage.
	errCodeInvalidConfig   = 10052
	errCodeStorageExceeded = 10047
)

// retry calls do until it succeeds, fails permanently, or ctx ends.
func retry(ctx context.Context, do func(context.Context) error) error {
	policy := leader.Policy{Timeout: attemptTimeout, Delay: retryDelay, Retryable: isTransient}
	_, err := leader.Retry(ctx, policy, func(ctx context.Context) (struct{}, error) { return struct{}{}, do(ctx) })
	if isTransient(err) { // a transient error means that ctx has ended
		return errors.Join(err, ctx.Err())
	}
	return err
}

// errStreamNotKnownYet means that the responding node does not know the stream yet, although
// another node may have created it.
var errStreamNotKnownYet = errors.New("the stream is not yet known on this node")

// isTransient reports whether err may come from a cluster that is still forming.
func isTransient(err error) bool {
	if errors.Is(err, errStreamNotKnownYet) || leader.IsNoReply(err) {
		return true
	}
	var api *jetstream.APIError
	if !errors.As(err, &api) {
		return false
	}
	switch api.ErrorCode {
	case errCodeNoSuitablePeers, jetstream.JSErrCodeStreamNameInUse:
		return true
	case errCodeInvalidConfig, errCodeStorageExceeded, jetstream.JSErrCodeJetStreamNotEnabled, jetstream.JSErrCodeJetStreamNotEnabledForAccount:
		return false
	}
	return api.Code >= 500
}
