// Package natsproto parses and encodes the NATS client protocol for package natsws.
//
// A connection is a stream of operations. Each starts with a line that has a
// case-insensitive verb and ends with CR LF (a bare LF is accepted too). PUB and HPUB are
// followed by a payload of the declared size and another CR LF. A client sends:
//
//	CONNECT {json}
//	PING
//	PONG
//	SUB <subject> [queue group] <sid>
//	UNSUB <sid> [max]
//	PUB <subject> [reply] <bytes>
//	HPUB <subject> [reply] <header bytes> <total bytes>
//
// and receives:
//
//	INFO {json}
//	MSG <subject> <sid> [reply] <bytes>
//	HMSG <subject> <sid> [reply] <header bytes> <total bytes>
//	PING, PONG, +OK
//	-ERR '<text>'
//
// See "Client Protocol" on docs.nats.io. A WebSocket frame may hold part of an operation
// or several, so the Parser accepts input in arbitrary chunks.
package natsproto
