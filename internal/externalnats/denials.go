package externalnats

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

// settleTime covers the requests that were queued at a reconnect, and the way of a denial.
const settleTime = 2 * time.Second

// replyDenials knows when a denied reply says nothing about the user's permissions: allow_responses
// applies only to the connection that received the request.
type replyDenials struct {
	mu            sync.Mutex // guards the fields below
	connectedAt   time.Time
	expectedUntil time.Time
}

func (d *replyDenials) noteConnection() {
	d.mu.Lock()
	defer d.mu.Unlock()
	isFirst := d.connectedAt.IsZero()
	d.connectedAt = time.Now()
	if !isFirst { // nats.go sends the replies that it has buffered
		d.expectedUntil = d.connectedAt.Add(settleTime)
	}
}

func (d *replyDenials) noteReply(requestArrived time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if requestArrived.Before(d.connectedAt) {
		d.expectedUntil = time.Now().Add(settleTime)
	}
}

func (d *replyDenials) areExpected() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return time.Now().Before(d.expectedUntil)
}

// handleError reports an error of the other system's server, with its remedy.
func (l *Link) handleError(_ *nats.Conn, _ *nats.Subscription, err error) {
	switch {
	case l.refusesSubscription(err):
		l.state.refused(fmt.Errorf("%w: allow this user to subscribe to %s", err, l.prefix.Subjects()))
		pause.Wake(l.refused)
	case denies(err, "Subscription to"):
		l.state.failed(fmt.Errorf("%w: allow this user to subscribe to %s.>", nats.ErrPermissionViolation, inboxPrefix))
	case denies(err, `Publish to "$JS.`):
		l.state.failed(fmt.Errorf("%w: this user needs that subject to read the stream", err))
	case !denies(err, "Publish to"):
		l.state.failed(err)
	case l.denials.areExpected():
		l.deps.Logger.Info("cannot reply to a request from before the reconnect to the external NATS; its sender must retry")
	default:
		l.state.failed(fmt.Errorf("%w: allow this user to reply to the services' inboxes", err))
	}
}

func (l *Link) refusesSubscription(err error) bool {
	return errors.Is(err, nats.ErrMaxSubscriptionsExceeded) || denies(err, fmt.Sprintf("Subscription to %q", l.prefix.Subjects()))
}

func denies(err error, what string) bool {
	return errors.Is(err, nats.ErrPermissionViolation) && strings.Contains(err.Error(), what)
}
