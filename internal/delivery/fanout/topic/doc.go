// Package topic delivers the messages of one subject to its receivers, in order and without
// gaps. Package fanout supplies the messages.
//
//	upstream ──▶ Receive ──▶ sequence check ──▶ members ──▶ receivers
//	                              │                └──▶ catchUp ──▶ a resuming receiver
//	                              └ sequence gap: recover it, then continue
//
// Package recovery compares each status's sequence with the last one on its subject: the status
// is delivered, dropped as a duplicate, or reveals a gap. While a gap is recovered (repair.go),
// this topic's new messages wait; other topics are not affected.
//
// A resuming receiver starts at a position. If the replay cache (cache.go) has all the statuses
// that it missed, it is served from there (cache_replay.go). Otherwise a catchUp reads the
// stream for it (replay.go) and buffers live messages until it has caught up (catchup.go).
// A receiver can also begin with the last statuses before its position (rewind.go). A receiver whose
// access must be confirmed first waits behind a gate (gate.go). One that has asked for text=live gets the
// text of runs in place of their deltas (text.go).
//
// Delivery never blocks: a Receiver must handle a slow client itself. The topic's Upstream owns
// the NATS subscription and decides when to check for lost messages.
package topic
