package postgres

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/directory/wire"
	"github.com/statuswire/statuswire/internal/platform/pause"
)

const (
	// pingInterval is how often an idle LISTEN connection is pinged, because a network that
	// drops packets does not close it.
	pingInterval = 2 * time.Second
	// maxRetryDelay caps the delay between attempts. unsupportedRetryDelay is the delay for an
	// endpoint that cannot deliver notifications.
	maxRetryDelay         = 5 * time.Second
	unsupportedRetryDelay = 30 * time.Second
	// poolerCheckRounds is how many times checkSession compares the server processes of two
	// connections.
	poolerCheckRounds = 8
	// replicaWindow is how long the queries count as going to a replica after one did. One
	// address may alternate between the primary and replicas.
	replicaWindow = time.Minute
)

// errNoNotifications is wrapped by the errors that explain why a reachable database delivers no
// notifications.
var errNoNotifications = errors.New("notifications do not arrive")

const useListenURL = "set directory.listen_url_file to a direct connection to the primary"

var (
	errPooler               = fmt.Errorf("%w: the URL leads to a connection pooler in transaction mode, such as PgBouncer, where LISTEN does not work: %s", errNoNotifications, useListenURL)
	errReplica              = fmt.Errorf("%w: the URL leads to a read replica (hot standby), where LISTEN does not work: use the primary", errNoNotifications)
	errTestNotificationLost = fmt.Errorf("%w: a test notification was sent and not received, so LISTEN goes through a pooler or to another database than the queries: %s", errNoNotifications, useListenURL)
)

// Polling reports whether only the periodic checks find changes: notifications do not arrive, or the
// queries go to a replica, which may not show a change yet when its notification does.
// ok is false if Options.Listen is empty.
func (s *Source) Polling() (polling, ok bool) {
	return !s.listening.Load() || s.onReplica(), s.opts.Listen != ""
}

func (s *Source) onReplica() bool {
	seen := s.replicaSeen.Load()
	return seen != nil && time.Since(*seen) < replicaWindow
}

// listen receives changes until Stop, reconnecting as needed.
func (s *Source) listen(listener directory.ChangeListener) {
	backoff := pause.Backoff{First: s.opts.Retry, Max: maxRetryDelay}
	var warned error
	for s.tasks.Context().Err() == nil {
		ep := s.notifications.Load()
		// A new URL for the queries may lead to another database, so it needs a new test too.
		ctx, cancel := context.WithCancel(ep.ctx)
		stop := context.AfterFunc(s.queries.Load().ctx, cancel)
		worked, err := s.receive(ctx, ep, listener)
		s.listening.Store(false)
		if worked {
			backoff.Reset()
			warned = nil
		}
		switch {
		case ctx.Err() != nil: // stopped, or a URL has changed
		case errors.Is(err, errNoNotifications):
			if err != warned {
				s.opts.Logger.Warn("the directory's database delivers no notifications, although directory.listen is set", "error", err)
			}
			warned = err
			pause.For(ctx.Done(), unsupportedRetryDelay)
		default:
			s.opts.Logger.Warn("cannot listen for changes in the directory's database; retrying", "error", err)
			backoff.Wait(ctx.Done())
		}
		stop()
		cancel()
	}
}

// receive listens on one connection until it fails or ctx is done. worked reports whether the
// test notification arrived on it.
func (s *Source) receive(ctx context.Context, ep *endpoint, listener directory.ChangeListener) (worked bool, err error) {
	conn, err := s.subscribe(ctx, ep, func(payload string) { listener.Changed(s.parseChange(payload)) })
	if err != nil {
		return false, err
	}
	defer s.unsubscribe(conn)
	s.listening.Store(true)
	listener.Changed(directory.Change{}) // earlier changes may have been missed
	for {
		waiting, cancel := context.WithTimeout(ctx, pingInterval)
		err := conn.WaitForNotification(waiting)
		timedOut := errors.Is(waiting.Err(), context.DeadlineExceeded)
		cancel()
		if err != nil && timedOut && !conn.IsClosed() {
			ctx, cancel := context.WithTimeout(ctx, 2*s.opts.Timeout)
			err = conn.Ping(ctx)
			cancel()
		}
		if err != nil {
			return true, err
		}
	}
}

// subscribe returns a listening connection on which a test notification has arrived.
// onNotification is called with each payload while the connection is being read.
func (s *Source) subscribe(ctx context.Context, ep *endpoint, onNotification func(payload string)) (_ *pgconn.PgConn, err error) {
	ctx, cancel := context.WithTimeout(ctx, 10*s.opts.Timeout)
	defer cancel()
	test := "statuswire_test_" + rand.Text()
	arrived := false
	conn, err := ep.connect(ctx, func(_ *pgconn.PgConn, n *pgconn.Notification) {
		if n.Channel == test {
			arrived = true
			return
		}
		onNotification(n.Payload)
	})
	if err != nil {
		return nil, err
	}
	if err := s.checkSession(ctx, ep, conn); err != nil {
		s.disconnect(conn)
		return nil, err
	}
	defer func() {
		if err != nil {
			s.unsubscribe(conn)
		}
	}()
	if err := conn.Exec(ctx, "listen "+pgx.Identifier{s.opts.Listen}.Sanitize()+"; listen "+pgx.Identifier{test}.Sanitize()).Close(); err != nil {
		return nil, err
	}
	if err := s.notify(ctx, ep, test); err != nil {
		return nil, err
	}
	waiting, cancel := context.WithTimeout(ctx, min(2*s.opts.Timeout, maxRetryDelay))
	defer cancel()
	for !arrived {
		if err := conn.WaitForNotification(waiting); err != nil {
			if waiting.Err() != nil && ctx.Err() == nil {
				err = errTestNotificationLost
			}
			return nil, err
		}
	}
	return conn, nil
}

// notify sends the test notification through the query endpoint. If that is a replica, which
// cannot send notifications, it uses the LISTEN endpoint instead.
func (s *Source) notify(ctx context.Context, ep *endpoint, channel string) error {
	send := func(from *endpoint) error {
		conn, err := from.connect(ctx, nil)
		if err != nil {
			return err
		}
		defer s.disconnect(conn)
		return conn.Exec(ctx, "notify "+pgx.Identifier{channel}.Sanitize()).Close()
	}
	err := send(s.queries.Load())
	if e := statementError(err); e != nil && e.Code == "25006" { // read-only: NOTIFY is not allowed during recovery
		return send(ep)
	}
	return err
}

// checkSession returns an error unless the connection has a dedicated session on a primary.
// This must be checked before LISTEN, which would otherwise stay active on a server connection
// that the pooler shares with the application.
func (s *Source) checkSession(ctx context.Context, ep *endpoint, conn *pgconn.PgConn) error {
	pid, err := serverProcess(ctx, conn)
	if err != nil || pid == strconv.FormatUint(uint64(conn.PID()), 10) { // a pooler announces a fake process id
		return err
	}
	// In session mode the connection keeps its process, and no other connection gets it.
	other, err := ep.connect(ctx, nil)
	if err != nil {
		return err
	}
	defer s.disconnect(other)
	for range poolerCheckRounds {
		for _, c := range []*pgconn.PgConn{conn, other, conn} { // an uneven pattern defeats round-robin assignment
			current, err := serverProcess(ctx, c)
			if err != nil {
				return err
			}
			if (current == pid) != (c == conn) {
				return errPooler
			}
		}
	}
	return nil
}

// serverProcess returns the id of the process that serves the connection, or errReplica.
func serverProcess(ctx context.Context, conn *pgconn.PgConn) (string, error) {
	result := conn.ExecParams(ctx, "select pg_backend_pid(), pg_is_in_recovery()", nil, nil, nil, nil).Read()
	switch {
	case result.Err != nil:
		return "", result.Err
	case string(result.Rows[0][1]) == "t":
		return "", errReplica
	}
	return string(result.Rows[0][0]), nil
}

// unsubscribe runs UNLISTEN before it disconnects, in case a pooler does not reset sessions.
func (s *Source) unsubscribe(conn *pgconn.PgConn) {
	ctx, cancel := context.WithTimeout(context.Background(), min(s.opts.Timeout, time.Second))
	defer cancel()
	_ = conn.Exec(ctx, "unlisten *").Close() // the connection may be broken
	s.disconnect(conn)
}

func (s *Source) disconnect(conn *pgconn.PgConn) {
	ctx, cancel := context.WithTimeout(context.Background(), s.opts.Timeout)
	defer cancel()
	_ = conn.Close(ctx) // it is broken, or no longer needed
}

// parseChange parses a notification. An invalid one is treated as a change to everything.
func (s *Source) parseChange(payload string) directory.Change {
	c, err := wire.ParseChange([]byte(payload))
	if err != nil {
		s.opts.Logger.Warn("invalid notification from the directory's database; rechecking all access", "error", err)
	}
	return c
}
