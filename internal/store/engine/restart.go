package engine

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/store/watchdog"
)

const (
	// shutdownTimeout limits the shutdown during a restart, which flushes to a disk that may
	// hang.
	shutdownTimeout = 30 * time.Second
	// disconnectTimeout limits the wait for the last statuses of a server that may be stuck.
	disconnectTimeout = 2 * time.Second
	// reconnectTimeout limits the wait for the components' connections to reconnect.
	reconnectTimeout      = 5 * time.Second
	reconnectPollInterval = 10 * time.Millisecond
)

// Restart replaces the server with a new one on the same store directory and addresses. That is
// the only way to clear a stream's write error or to revive a JetStream that shut itself down:
// disabling and enabling JetStream does not reload the streams (nats-server 2.15.2). Components
// and services reconnect automatically, and Restart waits for the components.
//
// It returns the streams that were re-created because their files were gone. In a cluster the
// other nodes have them, and Restart does not wait for those. An error that wraps
// watchdog.ErrStuck means that the old server has not stopped; any other means that no server
// is running. In both cases Restart may be called again.
func (e *Engine) Restart(ctx context.Context) (recreated []string, err error) {
	before, err := e.beginRestart(ctx)
	if err != nil {
		return nil, err
	}
	if err := e.awaitShutdown(ctx); err != nil {
		return nil, err
	}
	if watch := e.replicas.Load(); watch != nil {
		watch.Reset()
	}
	_, err = e.boot(ctx, func() { e.reconnectSubmissions(ctx) })
	if err == nil && !e.conf.Clustered() {
		err = e.createStreams(ctx)
	}
	if err == nil && !e.conf.Clustered() {
		err = e.power.Recheck(ctx)
	}
	if e.tasks.Context().Err() != nil {
		return nil, ErrNotRunning // Stop interrupted the restart and shuts the server down
	} else if err != nil {
		e.shutdownServer()
		return nil, fmt.Errorf("cannot restart the NATS server: %w", err)
	}
	e.clearSyncFailures()
	e.writeMarkers() // the directory may have been emptied
	e.awaitReconnects(ctx, e.trackedConns())
	if !e.setState(stateRunning) {
		return nil, ErrNotRunning // Stop was called concurrently
	}
	return e.recreatedSince(before), nil
}

// beginRestart starts shutting down the server, and returns the streams that it had.
func (e *Engine) beginRestart(ctx context.Context) ([]stream, error) {
	e.mu.Lock()
	if e.state != stateRunning && e.state != stateDown {
		e.mu.Unlock()
		return nil, ErrNotRunning
	}
	e.state = stateDown
	before := e.knownStreams
	e.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, disconnectTimeout)
	defer cancel()
	e.DisconnectPublishers(ctx, func(context.Context) {})
	e.shutdownServer()
	return before, nil
}

// awaitShutdown waits for the previous server to stop, because two servers must never share a
// store directory.
func (e *Engine) awaitShutdown(ctx context.Context) error {
	e.mu.Lock()
	serverStopped := e.serverStopped
	e.mu.Unlock()
	if serverStopped == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, shutdownTimeout)
	defer cancel()
	if err := wait(ctx, serverStopped); err != nil {
		return errors.Join(watchdog.ErrStuck, err)
	}
	return nil
}

// awaitReconnects waits for the components to reconnect, so that they are all available to
// services.
func (e *Engine) awaitReconnects(ctx context.Context, conns []*nats.Conn) {
	ctx, cancel := context.WithTimeout(ctx, reconnectTimeout)
	defer cancel()
	srv, err := e.dialableServer()
	if err != nil {
		return
	}
	tick := time.NewTicker(reconnectPollInterval)
	defer tick.Stop()
	for {
		conns = slices.DeleteFunc(conns, func(nc *nats.Conn) bool {
			if nc.IsReconnecting() {
				_ = nc.ForceReconnect() // fails only on a closed connection
			}
			return nc.IsClosed() || nc.ConnectedServerId() == srv.ID()
		})
		if len(conns) == 0 {
			return
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			e.logger.Warn("internal NATS connections have not reconnected yet", "connections", len(conns))
			return
		}
	}
}

// Down reports whether a restart has stopped the server and no new one is running yet.
func (e *Engine) Down() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.state == stateDown
}

// HangUp closes the connections returned by Connect. Call it when no server will run again, so
// that stopping components do not wait for replies.
func (e *Engine) HangUp() {
	for _, nc := range e.trackedConns() {
		nc.Close()
	}
}

// recreatedSince returns the names of the streams in before whose creation time has changed.
func (e *Engine) recreatedSince(before []stream) (recreated []string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, s := range e.knownStreams {
		if slices.ContainsFunc(before, func(b stream) bool { return b.sameName(s) && !b.created.Equal(s.created) }) {
			recreated = append(recreated, s.name)
		}
	}
	return recreated
}

// ports holds a server's listener ports. Zero means unknown.
type ports struct{ client, cluster, webSocket int }

// recordPorts saves the server's ports, so that randomly chosen ones stay the same after a
// restart.
func (e *Engine) recordPorts(srv *server.Server) {
	var p ports
	if addr, ok := srv.Addr().(*net.TCPAddr); ok {
		p.client = addr.Port
	}
	if addr := srv.ClusterAddr(); addr != nil {
		p.cluster = addr.Port
	}
	if u, err := url.Parse(srv.WebsocketURL()); err == nil {
		p.webSocket, _ = strconv.Atoi(u.Port())
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.ports = p
}

// nextServerOptions returns the options for a new server. A natsconf.Config can be used for
// only one server, so a restart parses the configuration again.
func (e *Engine) nextServerOptions() (*server.Options, error) {
	if !e.confUsed.Swap(true) {
		return e.conf.Server.Clone(), nil // the server modifies its options
	}
	e.mu.Lock()
	p := e.ports
	e.mu.Unlock()
	quiet := e.opts.conf()
	quiet.Logger = slog.New(slog.DiscardHandler) // New has already logged any warnings
	quiet.TLS = e.certificates.templates()
	conf, err := natsconf.Parse(quiet, e.vars)
	if err != nil {
		return nil, err
	}
	o := conf.Server
	if p.client != 0 {
		o.Port = p.client
	}
	if p.cluster != 0 && o.Cluster.Port != 0 {
		o.Cluster.Port = p.cluster
	}
	if p.webSocket != 0 && o.Websocket.Port != 0 {
		o.Websocket.Port = p.webSocket
	}
	return o, nil
}
