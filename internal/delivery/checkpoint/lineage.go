package checkpoint

import (
	"maps"
	"slices"
	"time"
)

// lineage holds the connection ids and checkpoints that one node knows for one tab.
type lineage struct {
	ids         []string
	checkpoints map[string]timedCheckpoint
	// isShared means that it may stand for several tabs, with their lowest positions.
	isShared bool
}

// mergeLineages merges lineages that share a connection id. They belong to one client, which
// has acknowledged the positions in all of them, so the higher position wins.
func mergeLineages(all []lineage) []lineage {
	for i := 0; i < len(all); i++ {
		for j := i + 1; j < len(all); j++ {
			if all[i].isShared || all[j].isShared || !slices.ContainsFunc(all[j].ids, func(id string) bool { return slices.Contains(all[i].ids, id) }) {
				continue
			}
			all[i] = all[i].merge(all[j])
			all = slices.Delete(all, j, j+1)
			j = i // rescan: skipped lineages may overlap the merged one
		}
	}
	return all
}

func (l lineage) merge(other lineage) lineage {
	merged := lineage{ids: slices.Clone(l.ids), checkpoints: maps.Clone(l.checkpoints)}
	for _, id := range other.ids {
		if !slices.Contains(merged.ids, id) {
			merged.ids = append(merged.ids, id)
		}
	}
	for subject, cp := range other.checkpoints {
		if existing, ok := merged.checkpoints[subject]; ok {
			cp.raise(existing.Checkpoint)
			cp.Subscriptions = max(cp.Subscriptions, existing.Subscriptions)
			if existing.expiresAt.After(cp.expiresAt) {
				cp.expiresAt = existing.expiresAt
			}
		}
		merged.checkpoints[subject] = cp
	}
	return merged
}

// unexpired returns the checkpoints that have not expired at now.
func unexpired(checkpoints map[string]timedCheckpoint, now time.Time) map[string]timedCheckpoint {
	result := make(map[string]timedCheckpoint, len(checkpoints))
	for subject, cp := range checkpoints {
		if cp.expiresAt.After(now) {
			result[subject] = cp
		}
	}
	return result
}
