// Package routeprobe asks the servers that nats.conf has routes to whether they are there,
// and take this one into their cluster. It speaks the beginning of nats-server's route
// protocol (seen on 2.15.2) and hangs up before it would be a route:
//
//	INFO {server_id, server_name, cluster, …} ◀── the other server
//	CONNECT {user, pass, cluster, …}, PING ──▶
//	PONG, or -ERR 'Authorization Violation' ◀──
//
// The server itself says of a route that does not come about only that it does not.
package routeprobe
