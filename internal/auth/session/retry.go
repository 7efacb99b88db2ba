package session

// Retrier ends the login of a client that does not come through the gateway, so that it tries again.
type Retrier interface {
	RetryLogin(serverID string, clientID uint64)
}
