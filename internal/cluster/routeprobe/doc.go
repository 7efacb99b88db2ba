// Package routeprobe checks whether the nodes in the routes of nats.conf are reachable and
// accept this node. It starts nats-server's route handshake (as of 2.15.2) and disconnects
// before a route is established:
//
//	INFO {server_id, server_name, cluster, …}   ◀── the other server
//	CONNECT {user, pass, cluster, …}, PING      ──▶
//	PONG, or -ERR 'Authorization Violation'     ◀──
//
// internal/store/engine uses it because nats-server does not report why a route fails.
// Prober.Gossip uses the same protocol to make this node's server dial another node.
package routeprobe
