// Package natsws serves the NATS client protocol over WebSocket (RFC 6455). It implements
// clientconn.Transport.
//
//	Run ── websocket.Conn reads frames incrementally and feeds the parser (read.go)
//	        └─ parser ── dispatch handles one operation at a time (dispatch.go)
//	             CONNECT ── connect.go    SUB, UNSUB ── subscribe.go
//	             PUB ── publish.go: a request to the edge, gateway.token (token.go),
//	                    gateway.subscriptions (listing.go), gateway.options (options.go)
//	receiver sends statuses; subscriptions with the same sid share a frame (deliver.go)
//	historyReceiver wraps it if the URL has ?history=N (history.go)
//
// Each operation takes effect before the next is handled, so a PONG confirms
// everything before its PING. Inbox subscriptions are local to the connection.
package natsws
