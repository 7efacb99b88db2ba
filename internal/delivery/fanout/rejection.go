package fanout

import (
	"errors"
	"fmt"
	"strings"

	"github.com/nats-io/nats.go"
)

// isSubscriptionRejection reports whether a connection error means that the server rejected a
// subscription.
func isSubscriptionRejection(err error) bool {
	if errors.Is(err, nats.ErrMaxSubscriptionsExceeded) {
		return true
	}
	return errors.Is(err, nats.ErrPermissionViolation) && strings.Contains(err.Error(), "Subscription to ")
}

// rejectionOf returns the server's permission error for f, if it is the connection's last error
// and differs from priorErr. Call it after a flush. It cannot attribute a subscription limit
// error; watchRejections does that.
func (s *upstreamSet) rejectionOf(f *upstream, priorErr error) error {
	lastErr := s.nc.LastError()
	if lastErr != priorErr && errors.Is(lastErr, nats.ErrPermissionViolation) && strings.Contains(lastErr.Error(), fmt.Sprintf("Subscription to %q", f.key.subject)) {
		return lastErr
	}
	return nil
}
