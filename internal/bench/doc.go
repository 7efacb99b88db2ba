// Package bench implements the benchmarks of the command in bench/cmd. It starts each server as
// a separate process, generates load and prints tables. bench/README.md describes
// the command and the method.
//
// The delivery benchmark divides a server's CPU time by the number of messages that reached a
// client socket:
//
//	this process                            servers, one process each
//	publisher ──▶ paced connection ───────▶ floor       write(2) of the same bytes
//	                               ───────▶ nats        nats-server's own WebSocket
//	clients   ◀── sockets, read by epoll ── statuswire  the built binary
//
// The servers take turns for several rounds with the same statuses at the same rate, so that
// background load affects them equally. "floor" is the baseline: the cost of the kernel alone.
// nats-server runs without authentication or storage. Statuswire runs with token logins,
// validation, acknowledged JetStream publishes and the stream on disk. A round fails unless
// every socket receives every message once and in order.
//
// Each benchmark has its options and report in NAME.go and its measurement in NAME_linux.go.
// They share an env, which owns the processes and files; a target, which publishes and measures;
// a socketSet, which receives; and a table. Every benchmark stops all its processes before it
// returns.
//
// Linux only: CPU time is read from the other process's clock, and all clients share one epoll
// loop so that they take little CPU from the server.
package bench
