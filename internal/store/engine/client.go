package engine

import "github.com/nats-io/nats-server/v2/server"

// Alive reports whether the client is still connected to the server with the given ID. That
// must be the running server, because client IDs start again after a restart.
func (e *Engine) Alive(serverID string, clientID uint64) bool {
	srv := e.running()
	return srv != nil && srv.ID() == serverID && srv.GetClient(clientID) != nil
}

// Disconnect closes a client's connection, whether or not it has logged in. It does nothing if
// the client or its server is gone.
func (e *Engine) Disconnect(serverID string, clientID uint64) {
	if srv := e.running(); srv != nil && srv.ID() == serverID {
		// An error means that the client has already disconnected.
		_ = srv.DisconnectClientByID(clientID)
	}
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
