package fanout

import (
	"errors"
	"fmt"
	"strings"

	"github.com/nats-io/nats.go"
)

// isServerRefusal is true for an error of the connection that says that a subscription was
// refused.
func isSubscriptionRejection(err error) bool {
	return errors.Is(err, nats.ErrMaxSubscriptionsExceeded) ||
		errors.Is(err, nats.ErrPermissionViolation) && strings.Contains(err.Error(), "Subscription to ")
}

// refusal is the server's of f, if the connection has heard it since before, its last
// error of then; behind a flush all are heard. Which one of several was one too many
// cannot be seen here: findRefused does.
func (s *upstreamSet) rejectionOf(f *upstream, priorErr error) error {
	lastErr := s.nc.LastError()
	if lastErr != priorErr && errors.Is(lastErr, nats.ErrPermissionViolation) && strings.Contains(lastErr.Error(), fmt.Sprintf("Subscription to %q", f.key.subject)) {
		return lastErr
	}
	return nil
}
