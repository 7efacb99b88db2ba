package streams

import (
	"context"
	"errors"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/cluster/leader"
)

const (
	// While a cluster has no leader nobody answers, not even with an error: ask
	// again after tryTimeout, and after retryWait when it was refused.
	attemptTimeout = 2 * time.Second
	retryDelay     = 250 * time.Millisecond

	// What JetStream answers while the cluster still finds itself (errors.json of
	// nats-server 2.15.2): no other servers known yet.
	errCodeNoSuitablePeers = 10005
	// And to settings that cannot be, also with the code 500: the second one is of a stream
	// that may grow beyond what the server may store.
	errCodeInvalidConfig   = 10052
	errCodeStorageExceeded = 10047
)

// retry calls do until it succeeds, fails for good, or the context ends.
func retry(ctx context.Context, do func(context.Context) error) error {
	policy := leader.Policy{Timeout: attemptTimeout, Delay: retryDelay, Retryable: isTransient}
	_, err := leader.Retry(ctx, policy, func(ctx context.Context) (struct{}, error) { return struct{}{}, do(ctx) })
	if isTransient(err) { // so ctx has ended
		return errors.Join(err, ctx.Err())
	}
	return err
}

// errNotHereYet is a stream that was made, and of which the server that was asked
// has not heard yet: in a cluster another one may have made it.
var errStreamNotKnownYet = errors.New("the stream is not yet known on this node")

// passing reports whether the error is of a cluster that has not found itself yet.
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
