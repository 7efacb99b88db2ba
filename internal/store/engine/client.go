package engine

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
