package app

import (
	"context"
	"errors"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/intake"
	"github.com/statuswire/statuswire/internal/store/engine"
)

// A service that publishes without a reply subject cannot be told to retry. The node therefore receives
// statuses for as long as a service can be connected, and keeps them until it can store them (ADR 0052).

const (
	// runOwnerWait is how long statuses wait for the runs to be recovered after an outage. It is
	// limited, because a failure of the runs must not stop other statuses.
	runOwnerWait = 10 * time.Second
	// directoryWait is how long statuses wait for the directory. After a restart, a directory service
	// may reconnect later than a publisher.
	directoryWait = time.Minute
)

var errNoStream = errors.New("the stream is restarting or has no leader")

// submissions is where this node receives the statuses of NATS services.
type submissions struct {
	conn     *nats.Conn
	entrance *intake.Entrance
	err      error // of openEntrance
}

// openEntrance runs before the NATS server's listeners open.
func (a *App) openEntrance() (err error) {
	s := &a.submissions
	if s.conn, err = a.engine.ConnectSubmissions(); err != nil {
		return err
	}
	opts := intake.EntranceOptions{MaxPendingBytes: a.opts.Broadcaster.MaxPendingBytes, Logger: a.log}
	if a.engine.Clustered() { // a single node starts before a request times out
		opts.Refusal = func() string { return "this server is " + a.readiness.NotServingReason() }
	}
	if s.entrance, err = intake.OpenEntrance(s.conn, a.engine.Node(), opts); err != nil {
		return err
	}
	return s.conn.FlushTimeout(engine.HandshakeTimeout)
}

func (s *submissions) logLosses(context.Context) error {
	if s.entrance != nil {
		s.entrance.LogLosses()
	}
	return nil
}

// outageCheck returns the function for intake.Options.Outage.
func (a *App) outageCheck() func() error {
	storable := a.storageCheck(engine.StreamStatus)
	lastOutage := time.Now()
	return func() error {
		err := storable()
		if err == nil && !a.engine.ReachesStatus() {
			err = errNoStream
		}
		if err != nil {
			lastOutage = time.Now()
			return err
		}
		mayBeRecovering := time.Since(lastOutage) < runOwnerWait
		if mayBeRecovering && !a.runs.Available() {
			return intake.ErrRecovering
		}
		return nil
	}
}

// addServiceStopSteps adds the steps that precede the intake's Stop.
func (a *App) addServiceStopSteps() {
	a.steps.add("disconnect the services", func(ctx context.Context) error {
		a.engine.DisconnectPublishers(ctx, a.intake.RejectRequests)
		return nil
	})
	a.steps.add("reply to the services", func(ctx context.Context) error {
		a.intake.FinishRequests(ctx)
		return nil
	})
}
