package checkpoint

import "github.com/statuswire/statuswire/internal/protocol/streampos"

// A page that reconnects to a node without its checkpoint begins again with the marked history. The
// checkpoint may still arrive, for example after a partition. Its lower position must not win: the page
// would receive old statuses after newer ones, although the mark has already reported that gap.
//
// A checkpoint therefore remembers where its history began. Another node's checkpoint that has not come
// that far is outdated. It could also belong to another tab with the same name, so the next connection
// gets the marked history again, and that tab learns of its gap.

// historyBeganLocked returns the historyBegan of cp, which continues the holder's checkpoint of the subject.
func (h *Holder) historyBeganLocked(subject string, cp Checkpoint) uint64 {
	previous, isActive := h.active[subject]
	if !isActive {
		previous = h.resuming[subject]
	}
	var began uint64
	if previous.Place.Epoch == cp.Place.Epoch || cp.Place.Highest() >= previous.historyBegan { // otherwise it was reset
		began = previous.historyBegan
	}
	if cp.AtHistoryStart {
		began = max(began, cp.Place.Highest())
	}
	return began
}

// isOutdatedBy reports whether other began with a history after everything that c has acknowledged.
func (c Checkpoint) isOutdatedBy(other Checkpoint) bool {
	reached := max(c.historyBegan, c.Place.Highest()) // the position may lie within c's own history
	return !streampos.IsEarlier(other.Place, c.Place) && reached < other.historyBegan
}

// dropOutdated removes each checkpoint that is outdated by that of another lineage.
func dropOutdated(all []lineage) {
	for _, l := range all {
		for subject, cp := range l.checkpoints {
			for _, other := range all {
				if later := other.checkpoints[subject]; cp.isOutdatedBy(later.Checkpoint) {
					delete(l.checkpoints, subject)
					later.includeHistory()
					other.checkpoints[subject] = later
				}
			}
		}
	}
}
