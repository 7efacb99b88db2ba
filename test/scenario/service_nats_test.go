//go:build scenario

package scenario

import (
	"context"
	"errors"
	"path/filepath"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

const plainPublisher = "the plain NATS publisher"

var (
	_ = serviceKinds.add("the acknowledged NATS publisher", serviceKind{"engine", (*node).natsAddress, func(w *world, address string) sendFunc {
		return w.sendSomeTwice(w.connectNATS(address, quickPings...))
	}})
	_ = serviceKinds.add(plainPublisher, serviceKind{"info", (*node).natsAddress, func(w *world, address string) sendFunc {
		return w.sendPlain(w.connectNATS(address, quickPings...))
	}})
)

// quickPings find a dead connection in seconds. The defaults of nats.go take minutes.
var quickPings = []nats.Option{nats.PingInterval(2 * time.Second), nats.MaxPingsOutstanding(2)}

// connectNATS connects without a reconnect buffer, which would send statuses after their
// publisher has stopped.
func (w *world) connectNATS(address string, options ...nats.Option) *nats.Conn {
	key, err := nats.NkeyOptionFromSeed(filepath.Join(w.dir, "keys", "service.nk"))
	testkit.Must(w.t, err)
	options = append(options, key, nats.RetryOnFailedConnect(true), nats.MaxReconnects(-1), nats.ReconnectWait(500*time.Millisecond),
		nats.ReconnectBufSize(-1), nats.IgnoreDiscoveredServers(),
		nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) { w.trace("NATS at %s: %v", address, err) }),
		nats.ClosedHandler(func(nc *nats.Conn) {
			w.violate(ruleRecovery, "", "the NATS publisher at %s has given up: %v", address, nc.LastError())
		}))
	nc, err := nats.Connect("nats://"+address, options...)
	testkit.Must(w.t, err)
	return nc
}

func subjectOf(s *published) string { return "status." + s.generation.id + "." + s.category }

func (w *world) sendPlain(nc *nats.Conn) sendFunc {
	return func(_ context.Context, s *published) (uint64, error) {
		m := w.message(s)
		m.ID = "" // as most plain publishers have none
		return 0, nc.Publish(subjectOf(s), encode(m))
	}
}

func (w *world) sendAcknowledged(nc *nats.Conn) sendFunc {
	js, err := jetstream.New(nc)
	testkit.Must(w.t, err)
	return func(ctx context.Context, s *published) (uint64, error) {
		ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
		defer cancel()
		ack, err := js.Publish(ctx, subjectOf(s), encode(w.message(s)), jetstream.WithRetryAttempts(0))
		if err == nil {
			return ack.Sequence, nil
		}
		refusal, ok := errors.AsType[*jetstream.APIError](err)
		if ok && !(&status.Error{Code: refusal.Code, ErrCode: int(refusal.ErrorCode)}).Retryable() {
			return 0, permanentError{err}
		}
		return 0, err
	}
}

// sendSomeTwice is like sendAcknowledged, with a lost reply or a needless retry for some statuses.
func (w *world) sendSomeTwice(nc *nats.Conn) sendFunc {
	send := w.sendAcknowledged(nc)
	return func(ctx context.Context, s *published) (uint64, error) {
		switch {
		// A frozen node can keep this copy until the original has expired. A replica that has skipped
		// the original does not know its id.
		case strings.HasSuffix(s.text, "0") && !w.plan.smallRetention:
			_ = nc.Publish(subjectOf(s), encode(w.message(s))) // the next attempt reports any error
		case strings.HasSuffix(s.text, "1"):
			if seq, err := send(ctx, s); err == nil {
				w.acknowledge(s, seq)
			}
		}
		return send(ctx, s)
	}
}
