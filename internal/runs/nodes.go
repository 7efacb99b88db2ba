package runs

import (
	"context"
	"slices"

	"github.com/statuswire/statuswire/internal/runs/liveness"
	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/status"
)

const (
	// itemsPerMessage keeps a call of Nodes within one message.
	itemsPerMessage = 500
	// handoverTime lets a request that has just left a node's queue reach its run.
	handoverTime = state.TickInterval / 2
)

// Nodes is how the owner reaches all nodes, including its own.
type Nodes interface {
	// Delays merges the nodes' reports on the workers. It returns false if one is missing.
	Delays(context.Context, []liveness.Worker) (liveness.Report, bool)
	// Changed tells the nodes that runs have changed without an event: those of some conversations,
	// or any if the list is nil. It must not block.
	Changed([]status.ConversationID)
}

// noteChangeLocked records that a run or its text is gone, or that its preview was found.
func (t *table) noteChangeLocked(c status.ConversationID) { t.changes = append(t.changes, c) }

// announceChanges passes on what noteChangeLocked has recorded. A new term announces all runs,
// because it may have found others in storage, as after a restore.
func (t *table) announceChanges() {
	t.mu.Lock()
	changes := t.changes
	first := !t.announced
	t.changes = nil
	t.announced = true
	t.mu.Unlock()
	switch {
	case t.deps.Nodes == nil:
	case first:
		t.deps.Nodes.Changed(nil)
	default:
		for some := range slices.Chunk(slices.Compact(changes), itemsPerMessage) {
			t.deps.Nodes.Changed(some)
		}
	}
}
