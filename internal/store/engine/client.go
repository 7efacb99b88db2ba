package engine

import "github.com/nats-io/nats-server/v2/server"

// Alive reports whether the client is still connected to the server with the given ID. That
// must be the running server, because client IDs start again after a restart.
func (e *Engine) Alive(serverID string, clientID uint64) bool {
	srv := e.serverWithID(serverID)
	return srv != nil && srv.GetClient(clientID) != nil
}

// Disconnect closes a client's connection, whether or not it has logged in. It does nothing if
// the client or its server is gone.
func (e *Engine) Disconnect(serverID string, clientID uint64) {
	if srv := e.serverWithID(serverID); srv != nil {
		// An error means that the client has already disconnected.
		_ = srv.DisconnectClientByID(clientID)
	}
}

// RetryLogin ends a login that waits for the auth callout, with an error after which NATS clients
// keep reconnecting.
func (e *Engine) RetryLogin(serverID string, clientID uint64) {
	if srv := e.serverWithID(serverID); srv != nil {
		retryLogin(srv, clientID)
	}
}

// serverWithID returns the current server if it has the ID, or nil. Clients can log in before a
// restart is complete.
func (e *Engine) serverWithID(id string) *server.Server {
	srv, err := e.dialableServer()
	if err != nil || srv.ID() != id {
		return nil
	}
	return srv
}

// FarBehind reports whether more than half of max_pending is waiting for a client. With
// no_fast_producer_stall, the server discards what others publish to it before that limit is
// reached, without a log line or a counter.
func (e *Engine) FarBehind(clientID uint64) bool {
	srv := e.running()
	if srv == nil {
		return false
	}
	report, err := srv.Connz(&server.ConnzOptions{CID: clientID})
	return err == nil && len(report.Conns) == 1 && int64(report.Conns[0].Pending) > e.conf.Server.MaxPending/2
}
