package engine

import "github.com/nats-io/nats-server/v2/server"

// placeholderSubject is mapped to itself. Nothing publishes to it.
const placeholderSubject = "_STATUSWIRE.placeholder"

// mapPublishesSentWithLogin makes subject mappings apply to a client that publishes without waiting for
// its login. Without the mapping, a status is refused.
//
// nats-server 2.15.4 decides once per read whether to map subjects, by whether the client's account has
// any mapping. Until the read with CONNECT has been processed, that is the global account, so it gets a
// mapping too. The subjects are then mapped by the account that the client has logged in to.
func mapPublishesSentWithLogin(srv *server.Server) error {
	return srv.GlobalAccount().AddMapping(placeholderSubject, placeholderSubject)
}
