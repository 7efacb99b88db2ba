// Package flow makes intake follow what storage and delivery can do. Package intake uses it;
// ADR 0037 gives the reasons.
//
//	status ─▶ Window open, or light sender (Meter) ─▶ stream ─▶ fan-out
//	   └────▶ Backlog ─▶ in turn, when the Window opens  │         │
//	             └─────▶ rejected, if it is full         └─ Window ◀┘
//
// Pressure shares the length of the fan-out's queues between nodes, and Monitor reports
// overload to operators. Below the limit, Linger lowers the cost of each status.
package flow

// Cost returns how many small statuses a status of this size counts for.
func Cost(bytes int) int { return 1 + bytes/1024 }

// Turn is the cost that a waiting sender may forward each time Window.Wait returns.
const Turn = 64
