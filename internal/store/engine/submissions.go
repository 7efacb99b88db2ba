package engine

import (
	"context"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/platform/natsconn"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/status"
)

// ConnectSubmissions opens the connection on which the intake receives statuses. Call it from
// Options.OnBoot. Across a Restart, it is connected whenever a service is.
func (e *Engine) ConnectSubmissions() (*nats.Conn, error) {
	nc, err := e.Connect(natsconf.ComponentBroadcaster)
	if err == nil {
		e.submissions.Store(nc)
	}
	return nc, err
}

// DisconnectPublishers closes the connections of services, and keeps them from reconnecting until the
// server stops. It returns when what they have published is received. In-process clients keep working.
// rejectRequests is called just before the disconnect.
func (e *Engine) DisconnectPublishers(ctx context.Context, rejectRequests func(context.Context)) {
	e.mu.Lock()
	log := e.log
	e.mu.Unlock()
	if log == nil {
		return
	}
	done := make(chan struct{})
	go func() { // a stuck server blocks it
		defer close(done)
		log.gate.close(log, func() { rejectRequests(ctx) })
		e.flushSubmissions(ctx)
	}()
	_ = wait(ctx, done)
}

// reconnectSubmissions returns when a new server has the subscriptions of ConnectSubmissions.
func (e *Engine) reconnectSubmissions(ctx context.Context) {
	if nc := e.submissions.Load(); nc != nil {
		e.awaitReconnects(ctx, []*nats.Conn{nc})
		e.flushSubmissions(ctx)
	}
}

func (e *Engine) flushSubmissions(ctx context.Context) {
	if nc := e.submissions.Load(); nc != nil && nc.IsConnected() {
		_ = natsconn.Flush(ctx, nc, HandshakeTimeout) // a server that does not reply must still be replaced
	}
}

var anyIngestSubject = status.IngestSubject("_", "_")

// ReachesStatus reports whether a status would reach the stream STATUS now. In a cluster, only the
// stream's leader subscribes to statuses. The subscriptions behind a NATS gateway are unknown.
func (e *Engine) ReachesStatus() bool {
	if e.conf.Server.Gateway.Name != "" {
		return e.running() != nil
	}
	return e.HasSubscriber(anyIngestSubject)
}
