// Package peers is what the nodes of a cluster tell and ask each other, in core NATS and
// in account STATE, where no client is. Kinds of messages belong to who uses them.
//
//	Tell ──peers.tell.<kind>.<node>──▶ every other node's Hear
//	Ask  ──peers.ask.<kind>.<node>───▶ every other node's Answer ──_INBOX_peers.<id>.<node>──▶ who asks
//
// A node alone has a Peers as well, without a connection: nothing is sent, nobody answers.
//
// # Who is there
//
// Each node says hello once a second, and at once to one that it did not know, and bye when
// it ends. One that ended without it is remembered as silent for an hour, so that operators
// are told of it by name; nobody waits for it.
//
//	          hello                  bye, or an hour of silence
//	unknown ─────────▶ there ◀─────────────────────────────────▶ forgotten
//	                     │ ▲ 3 s of silence
//	                     ▼ │ hello, or any other message
//	                   silent
//
// internal/delivery/presence has its own messages between nodes, which this does not replace: what
// they carry is the members, whose order and end they decide, and a node that is silent
// must have left the conversations long before operators should stop hearing of it.
//
// # Other versions
//
// Nodes of two versions live together while they are replaced one by one. So all that is
// said is JSON of which unknown fields are passed over, an unknown kind that is told is
// nobody's, and who is asked one says that there is no answer.
package peers
