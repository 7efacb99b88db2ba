// Package websocket is the server side of RFC 6455 for the transports that run over it.
//
//	Check, Hijack, Handshake  the opening handshake (handshake.go)
//	Conn.ReadAll              reads frames incrementally, answers pings and detects
//	                          dead clients (read.go); a Handler gets the messages
//	AppendFrame, AppendClose  encode frames (frame.go)
//	permessage-deflate        RFC 7692 without context takeover (negotiate.go,
//	                          deflate.go, inflate.go)
//
// It writes only through the client session's send queue, and an idle connection
// holds no buffer. General WebSocket libraries own the writes and keep buffers per
// connection, so a frame could not be shared between sockets.
package websocket
