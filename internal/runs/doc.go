// Package runs keeps the state and text of runs. The node that leads the stream STATUS owns all
// runs; other nodes pass their requests and statuses to it, which gives each run one order.
//
//	               ┌──────── ask ────────▶
//	start ─▶ running                       waiting
//	          ▲  │ ◀─ last answer, expiry ─┘  │
//	          │  │    or a cancel             │
//	          │  ├────────────────────────────┴─ end ─▶ completed, cancelled, failed
//	          │  └─ no heartbeat ─▶ timed_out                                  │
//	          │                         │                                      │
//	          └─────────────────────────┴── a retry, unless a user cancelled ──┘
//
// A retry can also replace an attempt that is still open. A cancel sets cancel_requested, and the
// worker ends the run. If no worker holds it, because it is queued or between two attempts, the
// server does, once no step is open. See ADR 0042.
//
// Package state has these rules, text the deltas and chunks, catalog the index, and journal the
// streams. This package gives them a clock, locks and a leader, and orders the writes:
//
//	delta ─▶ acceptor ─▶ pipeline ─▶ STATUS* ─▶ batcher ─▶ RUNS* (journal) ─▶ acknowledgement
//	request ─▶ writer ─▶ RUNS** (event pending) ─▶ webhook** ─▶ STATUS* ─▶ RUNS ─▶ reply
//
// A write with stars is committed to disk before the next step, and one with two also in a cluster. A
// power cut therefore leaves a state that a crash could have left. See ADR 0067.
//
// An owner that cannot tell whether a write succeeded discards its memory and recovers from the
// two streams, as it does after a restart or an election. See ADR 0031.
//
// Locks are taken in this order: table.deletions, watermarker.moveMu or batcher.rolloverMu,
// run.writeMu or batcher.writeMu, storage.textReads, table.mu or outbox.flushMu, and then lossQueue.mu,
// commitQueue.mu or outbox.queueMu. The suffix Locked means that the caller holds table.mu, or the
// receiver's own mu if it has one. A function that needs run.writeMu says so.
package runs
