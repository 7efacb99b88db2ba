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
	// aliveEvery is how often a silent listening connection is tested: a network that drops
	// packets closes nothing.
	pingInterval = 2 * time.Second
	// maxRetry bounds the time between two attempts, and unsuitedRetry is that time for an
	// address that cannot deliver notifications.
	maxRetryDelay         = 5 * time.Second
	unsupportedRetryDelay = 30 * time.Second
	// poolerRounds is how often two connections compare their server processes.
	poolerCheckRounds = 8
)

// errNoNotifications is wrapped by the reasons why a database that answers delivers none.
var errNoNotifications = errors.New("notifications do not arrive")

const useListenURL = "set directory.listen_url_file to a direct connection to the primary"

var (
	errPooler               = fmt.Errorf("%w: the URL leads to a connection pooler in transaction mode, such as PgBouncer, where LISTEN does not work: %s", errNoNotifications, useListenURL)
	errReplica              = fmt.Errorf("%w: the URL leads to a read replica (hot standby), where LISTEN does not work: use the primary", errNoNotifications)
	errTestNotificationLost = fmt.Errorf("%w: a test notification was sent and not received, so LISTEN goes through a pooler or to another database than the queries: %s", errNoNotifications, useListenURL)
)

// listen receives changes until Stop, over as many connections as it takes.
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
		listener.SetWatching(false)
		if worked {
			backoff.Reset()
			warned = nil
		}
		switch {
		case ctx.Err() != nil: // stopped, or a URL has changed
		case errors.Is(err, errNoNotifications):
			if err != warned {
				s.opts.Logger.Warn("the directory's database delivers no notifications: open subscriptions are checked by polling", "every", pollInterval, "error", err)
			}
			warned = err
			pause.For(ctx.Done(), unsupportedRetryDelay)
		default:
			s.opts.Logger.Warn("cannot listen for changes in the directory's database: polling, and retrying", "error", err)
			backoff.Wait(ctx.Done())
		}
		stop()
		cancel()
	}
}

// receive listens on one connection until it breaks or ctx ends. worked is true if
// notifications arrived on it.
func (s *Source) receive(ctx context.Context, ep *endpoint, listener directory.ChangeListener) (worked bool, err error) {
	conn, err := s.subscribe(ctx, ep, func(payload string) { listener.Changed(s.parseChange(payload)) })
	if err != nil {
		return false, err
	}
	defer s.unsubscribe(conn)
	s.listening.Store(true)
	listener.SetWatching(true)
	listener.Changed(directory.Change{}) // whatever was missed before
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

// subscribe returns a connection that listens, and on which a test notification has arrived.
// Payloads go to notified while the connection is read.
func (s *Source) subscribe(ctx context.Context, ep *endpoint, onNotification func(payload string)) (_ *pgconn.PgConn, err error) {
	ctx, cancel := context.WithTimeout(ctx, 10*s.opts.Timeout)
	defer cancel()
	test, arrived := "statuswire_test_"+rand.Text(), false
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

// notify sends the test notification to the database of the queries. A replica cannot send
// one, so then it goes to the place that is listened to.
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
	if e := statementError(err); e != nil && e.Code == "25006" { // not during recovery
		return send(ep)
	}
	return err
}

// checkSession returns an error unless the connection has a session of its own on a primary.
// It must know before LISTEN, which would otherwise stay on a server connection that the
// pooler lends to the team's application.
func (s *Source) checkSession(ctx context.Context, ep *endpoint, conn *pgconn.PgConn) error {
	pid, err := serverProcess(ctx, conn)
	if err != nil || pid == strconv.FormatUint(uint64(conn.PID()), 10) { // a pooler makes up the id that it announces
		return err
	}
	// In session mode the connection keeps its process, and no other connection gets it.
	other, err := ep.connect(ctx, nil)
	if err != nil {
		return err
	}
	defer s.disconnect(other)
	for range poolerCheckRounds {
		for _, c := range []*pgconn.PgConn{conn, other, conn} { // uneven, or a round robin could keep step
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

// unsubscribe ends LISTEN first, for a pooler that does not reset sessions.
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

// change parses a notification. One that cannot be read may be about anything.
func (s *Source) parseChange(payload string) directory.Change {
	c, err := wire.ParseChange([]byte(payload))
	if err != nil {
		s.opts.Logger.Warn("invalid notification from the directory's database; rechecking all access", "error", err)
	}
	return c
}
