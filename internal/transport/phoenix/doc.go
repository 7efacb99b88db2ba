// Package phoenix serves the Phoenix Channels protocol over WebSocket, with the topics
// status:<conversation>. It translates frames; package clientconn does the login, grants,
// limits, presence and audit. docs/reference/phoenix.md describes the wire contract.
//
//	socket.go       login, upgrade and close
//	read.go         the socket's goroutine: parses frames (frame.go), answers heartbeats
//	topic_queue.go  runs other requests, in order within a topic
//	join.go         phx_join, and the cache of refused joins (refusals.go)
//	channel.go      a joined topic: one session subscription for presence, one per category
//	feed.go         a channel's one upstream subscription; encode.go makes the shared frames
//	resume.go       what a rejoin gets back; ack.go confirms the positions
//	undecided.go    a join that may be a rejoin or a fresh page's
//	returning.go    a rejoin of a page that closed its socket itself
//	pace.go         keeps replays to the speed of the client's link
//	presence.go     one roster per conversation, shared by all sockets
//
// Lock order: channel.mu, then resumption.mu, then Socket.mu,
// statusFeed.mu, roster.mu or rosterSet.mu.
// The fan-out takes statusFeed.mu or roster.mu to deliver, so neither may be held
// while subscribing or unsubscribing.
package phoenix
