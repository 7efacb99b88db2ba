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
	// endTimeout bounds the end of a server that is to be replaced: it writes what
	// it has to a disk that may hang.
	shutdownTimeout = 30 * time.Second
	// backTimeout bounds the wait for the parts' connections, which come back by
	// themselves.
	reconnectTimeout      = 5 * time.Second
	reconnectPollInterval = 10 * time.Millisecond
)

// Restart ends the server and starts another one in its place, on the same folder
// and the same addresses. Only that ends a stream's write error, and a JetStream
// that has shut itself down (nats-server 2.15.2): with JetStream alone switched off
// and on again the streams do not come back. Our parts' connections come back by
// themselves, and are back when it returns; those of services as well.
//
// It returns the streams that began anew because there was nothing of them in the
// folder; in a cluster the others have them, and it does not wait for those. An error that wraps watchdog.ErrStuck says that the server before has not
// ended, another that there is no server now: in both cases it may be called again.
func (e *Engine) Restart(ctx context.Context) (recreated []string, err error) {
	before, err := e.beginRestart()
	if err != nil {
		return nil, err
	}
	if err := e.awaitShutdown(ctx); err != nil {
		return nil, err
	}
	if watch := e.replicas.Load(); watch != nil {
		watch.Reset()
	}
	_, err = e.boot(ctx)
	if err == nil && !e.conf.Clustered() {
		err = e.createStreams(ctx)
	}
	if err == nil && !e.conf.Clustered() {
		err = e.power.Recheck(ctx)
	}
	if e.tasks.Context().Err() != nil {
		return nil, ErrNotRunning // Stop interrupted the restart, and ends the server
	} else if err != nil {
		e.shutdownServer()
		return nil, fmt.Errorf("cannot restart the NATS server: %w", err)
	}
	e.writeMarkers() // the directory may have been emptied
	e.awaitReconnects(ctx)
	if !e.setState(stateRunning) {
		return nil, ErrNotRunning // stopped meanwhile
	}
	return e.recreatedSince(before), nil
}

// goDown ends the server, and returns the streams that it had.
func (e *Engine) beginRestart() ([]stream, error) {
	e.mu.Lock()
	if e.state != stateRunning && e.state != stateDown {
		e.mu.Unlock()
		return nil, ErrNotRunning
	}
	e.state = stateDown
	before := e.knownStreams
	e.mu.Unlock()
	e.shutdownServer()
	return before, nil
}

// awaitEnd waits for the server before: two must never have one folder.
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

// bringBack waits for the parts' connections, so that services find all of them.
func (e *Engine) awaitReconnects(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, reconnectTimeout)
	defer cancel()
	srv, err := e.dialableServer()
	if err != nil {
		return
	}
	e.mu.Lock()
	conns := slices.Clone(e.conns)
	e.mu.Unlock()
	tick := time.NewTicker(reconnectPollInterval)
	defer tick.Stop()
	for {
		conns = slices.DeleteFunc(conns, func(nc *nats.Conn) bool {
			if nc.IsReconnecting() {
				_ = nc.ForceReconnect() // fails when it was closed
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

// Down reports whether a restart has ended the server and no new one is running yet.
func (e *Engine) Down() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.state == stateDown
}

// HangUp closes the connections that Connect gave out: when there will be no server
// any more, whoever stops need not wait for its answers.
func (e *Engine) HangUp() {
	e.mu.Lock()
	conns := slices.Clone(e.conns)
	e.mu.Unlock()
	for _, nc := range conns {
		nc.Close()
	}
}

// begunSince are the streams of now that were begun after those before. A name that
// was not there before is no news.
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

// ports are those of a server's listeners; zero is not known.
type ports struct{ client, cluster, webSocket int }

// settle remembers where the server listens: a free port is picked only once.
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

// next returns the options of the next server. A natsconf.Config serves only one, so a restart
// parses the configuration again.
func (e *Engine) nextServerOptions() (*server.Options, error) {
	if !e.confUsed.Swap(true) {
		return e.conf.Server.Clone(), nil // the server changes its options
	}
	e.mu.Lock()
	p := e.ports
	e.mu.Unlock()
	quiet := e.opts.conf()
	quiet.Logger = slog.New(slog.DiscardHandler) // New has said what there was to say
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
