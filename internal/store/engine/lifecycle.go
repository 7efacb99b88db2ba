package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/statuswire/statuswire/internal/store/filestore"
	"github.com/statuswire/statuswire/internal/store/natsconf"
)

// Errors for calls made in the wrong lifecycle state.
var (
	ErrNotRunning = errors.New("the NATS server is not running")
	ErrStarted    = errors.New("the NATS server was already started; create a new engine")
)

// Start returns once the server accepts connections and the streams and buckets exist. In a
// cluster it also waits until this node has its replicas or Copies reports why not; Waits shows
// the progress.
//
// If ctx ends, or Options.ReadyTimeout passes on a standalone server, Start stops everything it
// started, which has to wait until the server has loaded its streams. A second call returns
// ErrStarted, even after Stop.
func (e *Engine) Start(ctx context.Context) error {
	e.mu.Lock()
	if e.state != stateNew {
		e.mu.Unlock()
		return ErrStarted
	}
	e.state = stateStarting
	e.mu.Unlock()

	e.watchCertificates() // a node that waits for its peers may need a renewed one
	err := e.start(ctx)
	if err == nil && !e.setState(stateRunning) {
		err = ErrNotRunning // stopped while starting
	}
	if err != nil {
		stopErr := e.Stop(context.WithoutCancel(ctx))
		return errors.Join(err, stopErr)
	}
	e.warnIfListenerExposed()
	e.warnOfUntestedVersions()
	return nil
}

func (e *Engine) start(ctx context.Context) error {
	if !e.conf.Clustered() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, e.opts.ReadyTimeout)
		defer cancel()
	}
	if err := e.conf.CheckOwnRoute(ctx); err != nil {
		return err
	}
	var inspectErr error
	if e.Stores() { // before a migration modifies the files
		inspectErr = e.power.Inspect()
	}
	firstStart, err := e.prepareStoreDir(ctx)
	if err := cmp.Or(err, inspectErr); err != nil {
		return err
	}
	if err := e.awaitUniqueName(ctx); err != nil {
		return err
	}
	srv, err := e.boot(ctx, e.opts.OnBoot)
	if err != nil {
		return err
	}
	if err := e.whileLoading(ctx, func(ctx context.Context) error { return e.join(ctx, srv, firstStart) }); err != nil {
		return err
	}
	e.writeMarkers()
	return nil
}

// boot starts a server and returns it once it accepts connections. It calls prepare before the
// listeners open.
func (e *Engine) boot(ctx context.Context, prepare func()) (*server.Server, error) {
	if err := e.storeDir().CheckFiles(ctx, e.reportStoreError); err != nil {
		return nil, err
	}
	load, err := e.storeDir().watchLoad()
	if err != nil {
		return nil, err
	}
	log := newServerLog(e.logger, e.errorLogged, load)
	log.onPublishDenied = e.opts.OnPublishDenied
	options, err := e.nextServerOptions()
	if err != nil {
		return nil, err
	}
	// The account-wide cache has 1,024 subjects. With a subject per conversation and a reply
	// subject per status it mostly misses. Each connection still caches its own subjects.
	options.NoSublistCache = true
	srv, err := server.NewServer(options)
	if err != nil {
		return nil, err
	}
	if err := mapPublishesSentWithLogin(srv); err != nil {
		return nil, err
	}
	e.certificates.showInVarz(options)
	load.srv = srv
	log.onJetStreamStop = func() { e.skipSnapshotsOnFullDisk(srv) }
	log.gate = newGate(srv, options, prepare)
	srv.SetLoggerV2(log, e.conf.Server.Debug, false, false)
	booted, ok := e.launch(srv, log)
	if !ok {
		return nil, ErrNotRunning
	}
	if err := e.waitReady(ctx, srv, booted, log); err != nil {
		return nil, err
	}
	if err := load.check(); err != nil {
		return nil, err
	}
	log.gate.prepare() // in case another version of nats-server has not triggered it
	e.recordPorts(srv)
	return srv, nil
}

// launch starts the server unless Stop was already called. booted is closed when the server's
// own Start returns. Stop waits for that, because Shutdown works only once, and not on a server
// that is still starting.
func (e *Engine) launch(srv *server.Server, log *serverLog) (booted chan struct{}, ok bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.state == stateStopped {
		return nil, false
	}
	booted = make(chan struct{})
	e.srv = srv
	e.log = log
	e.booted = booted
	e.stopRepair = func() {}
	if e.Stores() {
		e.maintainer = filestore.StartMaintainer(srv, natsconf.AccountStatus, StreamStatus)
	}
	if e.conf.Clustered() && e.Stores() {
		e.stopRepair = repairDiverged(srv, e.logger, natsconf.AccountStatus, natsconf.AccountState)
	}
	go func() { // exits when the server has loaded its streams; Stop waits for it
		defer close(booted)
		srv.Start()
	}()
	return booted, true
}

// waitReady waits until the server accepts connections, reports a fatal error, or ctx ends.
func (e *Engine) waitReady(ctx context.Context, srv *server.Server, booted <-chan struct{}, log *serverLog) error {
	if err := wait(ctx, booted); err != nil {
		return fmt.Errorf("not ready in time: %w", err)
	}
	for {
		if err := cmp.Or(log.load.err(), log.fatal()); err != nil {
			return err
		}
		if srv.ReadyForConnections(20 * time.Millisecond) {
			return nil
		}
		if err := cmp.Or(ctx.Err(), e.tasks.Context().Err()); err != nil {
			return fmt.Errorf("not ready in time: %w", err)
		}
	}
}

// setState changes the state. It returns false if Stop was already called.
func (e *Engine) setState(next state) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.state == stateStopped {
		return false
	}
	e.state = next
	return true
}

// Stop closes the connections returned by Connect and shuts down the server, leaving all
// acknowledged messages on disk. It returns when every goroutine has exited or ctx ends; a
// later call waits again. It may be called without Start.
func (e *Engine) Stop(ctx context.Context) error {
	e.mu.Lock()
	first := e.state != stateStopped
	wasRunning := e.state == stateRunning
	e.state = stateStopped
	conns := e.conns
	e.conns = nil
	e.mu.Unlock()

	if first {
		e.tasks.Cancel()
		go func() { // exits when the server has stopped
			defer close(e.stopped)
			defer e.closeStreamFiles()
			defer e.power.Close(wasRunning)
			defer e.tasks.Stop()
			for _, nc := range conns {
				nc.Close()
			}
			if serverStopped := e.shutdownServer(); serverStopped != nil {
				<-serverStopped
			}
		}()
	}
	if err := wait(ctx, e.stopped); err != nil {
		return fmt.Errorf("the NATS server has not stopped yet: %w", err)
	}
	return nil
}

// shutdownServer starts shutting down the current server. The channel is closed when that
// server, or the previous one if none is running, has stopped. It is nil if no server ever ran.
func (e *Engine) shutdownServer() (serverStopped <-chan struct{}) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.srv == nil {
		return e.serverStopped
	}
	srv := e.srv
	load := e.log.load
	booted := e.booted
	stopRepair := e.stopRepair
	ended := make(chan struct{})
	maintainer := e.maintainer
	e.srv = nil
	e.log = nil
	e.booted = nil
	e.stopRepair = nil
	e.serverStopped = ended
	go func() {
		defer close(ended)
		stopRepair()
		<-booted
		srv.Shutdown()
		srv.WaitForShutdown()
		if maintainer != nil {
			maintainer.Stop()
		}
		load.finish()
	}()
	return ended
}

// warnIfListenerExposed warns about a non-loopback listener, because the server trusts PROXY
// headers from anyone who can reach it (nats-server 2.15.2 has no list of trusted senders).
func (e *Engine) warnIfListenerExposed() {
	addr, ok := e.srv.Addr().(*net.TCPAddr)
	if ok && !addr.IP.IsLoopback() {
		e.logger.Warn("the NATS listener is not on loopback; keep it private, because anyone who can reach it can spoof a client address", "listen", addr.String())
	}
}
