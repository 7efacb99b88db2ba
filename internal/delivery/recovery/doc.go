// Package recovery detects lost and duplicate statuses from their sequences. It is pure logic
// without clocks or receivers; package topic applies it.
//
//	status ──▶ Tracker.Classify ──┬─▶ Deliver   it is the next status
//	                              ├─▶ Drop      it is a duplicate
//	                              └─▶ Recover   a Gap must be filled first
//
// A Tracker records the last sequence of each literal subject of a topic, and yields the
// streampos.Position from which a receiver can resume. stream.go declares the interfaces
// through which the stream is read.
package recovery
