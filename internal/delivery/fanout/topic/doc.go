// Package topic is one subject and those who receive what comes on it: its messages pass
// one after the other, by the recovery rule, and nobody misses one.
//
//	upstream ──▶ Take ──▶ recovery rule ──▶ members ──▶ receivers
//	                │                          └──▶ catchUp ──▶ a receiver that came late
//	                └ hole: fetch what is missing, then go on
//
// The recovery rule compares each status's sequence with the last one of its subject and
// either delivers it, drops it as a double, or finds a hole. While a hole is mended
// (mend.go), what arrives for the topic waits; other topics go on.
//
// Who was here before begins at a place instead of at what is live. What the topic
// remembers (remember.go) it is handed at once, if that is all that it has missed
// (recall.go); else a catchUp reads the stream for that one subscription (replay.go),
// holds back what comes live meanwhile, and steps aside when its receiver is where the
// topic is (catchup.go).
//
// Delivery never blocks: a Receiver takes the message or deals with being slow by
// itself. Where the messages come from, and when the stream is asked what did not come,
// a topic does not know: that is its Upstream's.
package topic
