// Package phoenix serves the Phoenix Channels protocol over WebSocket, with the topics
// status:<conversation>. It translates frames; package clientconn does the login, grants,
// limits, presence and audit. docs/reference/phoenix.md describes the wire contract.
//
//	socket.go    login, upgrade and close
//	read.go      the socket's goroutine: parses frames (frame.go), answers heartbeats
//	lanes.go     runs other requests, in order within a topic
//	join.go      phx_join, and the memory of refused joins (refusals.go)
//	channel.go   a joined topic: one session subscription for presence, one per category
//	feed.go      a channel's one upstream subscription; encode.go makes the shared frames
//	presence.go  one roster per conversation, shared by all sockets
//
// Locks: channel.mu, then Socket.mu, feed.mu, roster.mu or rosters.mu. The fan-out delivers
// with feed.mu or roster.mu, so neither is held while subscribing or unsubscribing.
package phoenix
